import * as z from 'zod';
import { parseKubernetesFile } from './etcd-config-file.ts';

const kubeconfig = z.object({ clusters: z.array(z.object({ cluster: z.object({ server: z.string() }) })) });

/** Returns the URL of the first cluster in a kubeconfig. @throws {AgentError} `FILE_UNREADABLE` */
export function serverOfKubeconfig(text: string, path: string): string | undefined {
  return kubeconfig.safeParse(parseKubernetesFile(text, path)).data?.clusters[0]?.cluster.server;
}
