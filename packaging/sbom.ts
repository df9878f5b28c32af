import type { PackageFacts } from './collect-licenses.ts';
import type { ReleaseFacts } from './deb-layout.ts';
import { NODE_RUNTIME } from './node-runtime-pins.ts';
import { PROJECT } from './project.ts';

/** Returns a CycloneDX document of what the packages contain. It has no random part, so builds stay equal. */
export function sbomOf(
  { version, modifiedSeconds }: ReleaseFacts,
  packages: readonly PackageFacts[],
): object {
  const libraries = new Map(packages.map(libraryOf).map((library) => [library.purl, library]));
  const components = [nodeComponent(), ...libraries.values()];
  const { homepage, author } = PROJECT;
  const product = {
    'bom-ref': 'etcd-lifeboat',
    type: 'application',
    name: 'etcd-lifeboat',
    version,
    publisher: author,
    licenses: [{ expression: 'Apache-2.0' }],
    externalReferences: homepage === undefined ? undefined : [{ type: 'website', url: homepage }],
  };
  return {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: { timestamp: new Date(modifiedSeconds * 1000).toISOString(), component: product },
    components: components.map((component) => ({ 'bom-ref': component.purl, ...component })),
    dependencies: [{ ref: product['bom-ref'], dependsOn: components.map(({ purl }) => purl) }],
  };
}

type Component = { readonly purl: string } & Readonly<Record<string, unknown>>;

function libraryOf({ name, version, license }: PackageFacts): Component {
  const licenses = license === undefined ? undefined : [{ expression: license }];
  return { type: 'library', name, version, purl: `pkg:npm/${name.replace('@', '%40')}@${version}`, licenses };
}

/** Scanners know the flaws of Node, and of the OpenSSL and V8 in it, by this CPE. */
function nodeComponent(): Component {
  const { version } = NODE_RUNTIME;
  const cpe = `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`;
  return {
    type: 'platform',
    name: 'node',
    version,
    purl: `pkg:generic/node@${version}`,
    cpe,
    licenses: [{ expression: 'MIT' }],
  };
}
