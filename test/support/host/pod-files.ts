import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { stringify } from 'yaml';

/** Returns the manifest of a pod with one container. `volumes` maps paths of the container to those of the host. */
export function podText(
  command: readonly string[],
  volumes: Readonly<Record<string, string>> = {},
  spec: object = {},
): string {
  const [name = ''] = command;
  const pairs = Object.entries(volumes);
  const volumeMounts = pairs.map(([mountPath], index) => ({ name: `v${index}`, mountPath }));
  return stringify({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, namespace: 'kube-system' },
    spec: {
      hostNetwork: true,
      containers: [{ name, image: `registry.invalid/${name}:3.6.4-0`, command, volumeMounts }],
      volumes: pairs.map(([, path], index) => ({ name: `v${index}`, hostPath: { path } })),
      ...spec,
    },
  });
}

/** Writes files below a directory, and creates their parents. */
export async function writeFiles(root: string, files: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(root, name)), { recursive: true });
    await writeFile(join(root, name), text);
  }
}
