import { execa } from 'execa';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type * as z from 'zod';
import type * as MeshFrame from '../../src/formats/agents/mesh-frame.ts';
import type * as PeerMethods from '../../src/formats/methods/peer-methods.ts';
import type * as CopyManifest from '../../src/formats/offsite/copy-manifest.ts';
import { importFrom, programIn } from './build-release.ts';
import type { ReleaseInterface, SharedFormats } from './recorded-releases.ts';

const COMPLETION =
  /^complete -c lifeboat -n '__lifeboat_at \\'([a-z -]*)\\'' (?:-s . )?(?:-a ([a-z-]+)|-l ([a-z-]+)) /gm;

/** Lists the commands and options of a built checkout, from its completion script. */
export async function listCommands(checkout: string): Promise<string[]> {
  const { stdout } = await execa(process.execPath, [programIn(checkout), 'completion', 'fish']);
  const listed = [...stdout.matchAll(COMPLETION)].map(([, words = '', command, option = '']) =>
    `${words} ${command ?? `--${option}`}`.trim(),
  );
  return sortedSet(listed.filter((words) => !/help$| --(socket|config|output)$/.test(words)));
}

/** Lists the names in the reference pages, which are generated from the source. */
export async function listDocumented(
  checkout: string,
): Promise<Pick<ReleaseInterface, 'configKeys' | 'errorCodes' | 'metrics'>> {
  const rowsOf = async (page: string): Promise<RegExpExecArray[]> => [
    ...(await readFile(join(checkout, 'docs', page), 'utf8')).matchAll(/^\| `([^`]+)` *\| *([^|]*?) *\|/gm),
  ];
  return {
    configKeys: sortedSet((await rowsOf('configuration.md')).map(([, key = '']) => key)),
    errorCodes: sortedSet(
      (await rowsOf('errors.md')).map(([, code = '', status = '']) => `${code} ${status}`),
    ),
    metrics: sortedSet((await rowsOf('metrics.md')).map(([, name = '']) => name)),
  };
}

/** Lists the fields of the messages between agents and of the signed off-site files. */
export async function listSharedFormats(checkout: string): Promise<SharedFormats | undefined> {
  const methods = await importFrom<typeof PeerMethods>(checkout, 'formats/*peer-methods.ts');
  const frames = await importFrom<typeof MeshFrame>(checkout, 'formats/*mesh-frame.ts');
  const copies = await importFrom<typeof CopyManifest>(checkout, 'offsite/copy-manifest.ts');
  if (methods === undefined || frames === undefined || copies === undefined) return undefined;
  const found = [
    ...Object.entries(methods.PEER_METHODS).flatMap(([method, { params, result }]) => [
      ...placesIn(params, `${method} params`),
      ...placesIn(result, `${method} result`),
    ]),
    ...placesIn(frames.meshFrame, 'frame'),
    ...placesIn(copies.copyManifest, 'off-site manifest'),
    ...placesIn(copies.bootedMark, 'off-site booted mark'),
  ];
  return {
    protocol: frames.PROTOCOL.newest,
    fields: sortedSet(found.map(({ path }) => path)),
    closed: sortedSet(found.filter(({ isClosed }) => isClosed).map(({ path }) => path)),
  };
}

function placesIn(schema: z.core.$ZodType, path: string): { path: string; isClosed: boolean }[] {
  const { def } = (schema as z.core.$ZodTypes)._zod;
  if (def.type === 'array') return placesIn(def.element, `${path}[]`);
  if (def.type === 'union') return def.options.flatMap((option) => placesIn(option, path));
  if (def.type === 'pipe') return [def.in, def.out].flatMap((side) => placesIn(side, path));
  if ('innerType' in def) return placesIn(def.innerType, path);
  if (def.type !== 'object') return [{ path, isClosed: false }];
  return [
    { path, isClosed: def.catchall?._zod.def.type === 'never' },
    ...Object.entries(def.shape).flatMap(([key, field]) => placesIn(field, `${path}.${key}`)),
  ];
}

export function sortedSet(names: readonly string[]): string[] {
  return [...new Set(names)].toSorted();
}
