/** The usual environment variables for a proxy. A variable that is not set is empty. */
export interface ProxyVariables {
  readonly http: string;
  readonly https: string;
  readonly noProxy: string;
}

/** Reads `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`, or else their names in lower case, as etcd does. */
export function readProxyVariables(variables: NodeJS.ProcessEnv = process.env): ProxyVariables {
  const read = (name: string): string =>
    [name, name.toLowerCase()].map((each) => variables[each]?.trim() ?? '').find((value) => value !== '') ??
    '';
  return { http: read('HTTP_PROXY'), https: read('HTTPS_PROXY'), noProxy: read('NO_PROXY') };
}
