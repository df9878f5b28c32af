import { shellWord } from '../../../base/text/shell-word.ts';
import type { EtcdAccess } from '../../../formats/status/host-vitals.ts';

/**
 * Returns a command line for etcdctl that reaches the member as its agent does. The shell reads the password from its
 * file, so that it is neither printed nor in the list of processes.
 */
export function etcdctlCommand(access: EtcdAccess, ...args: readonly string[]): string {
  const { endpoint, tls, auth, etcdctl = 'etcdctl' } = access;
  const words = [
    ...[etcdctl, '--endpoints', endpoint, ...certificateFlags(access)],
    // etcdctl has no flag for the name in the certificate. The endpoint is on the same host.
    ...(tls?.serverName === undefined ? [] : ['--insecure-skip-tls-verify']),
    ...(auth === undefined ? [] : ['--user', auth.user]),
    ...args,
  ];
  const reader = auth?.isFromWindows === true ? String.raw`sed '1s/^\xef\xbb\xbf//; s/\r$//'` : 'cat';
  const password =
    auth === undefined ? [] : [`ETCDCTL_PASSWORD="$(${reader} ${shellWord(auth.passwordFile)})"`];
  return [...password, ...words.map(shellWord)].join(' ');
}

/** curl and etcdctl have the same flags for certificates. The words are not quoted yet. */
export function certificateFlags({ tls }: EtcdAccess): string[] {
  const files = [
    ['--cacert', tls?.caFile],
    ['--cert', tls?.certFile],
    ['--key', tls?.keyFile],
  ] as const;
  return files.flatMap(([flag, file]) => (file === undefined ? [] : [flag, file]));
}
