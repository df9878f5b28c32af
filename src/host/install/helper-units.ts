import { HELPER_DONE, helperNameOf, helperSocketOf, UNIT_REQUESTS } from '../supervisor/control-helper.ts';

interface HelperNeeds {
  readonly etcdUnit: string;
  readonly agentUnit: string;
  /** The only user, besides root, who may connect. */
  readonly user: string;
}

/**
 * Returns the units, by name, that let a user start and stop one unit without polkit. systemd runs the service as root for
 * each connection. The service compares one line with a fixed list, and never passes that line on.
 */
export function helperUnits({ etcdUnit, agentUnit, user }: HelperNeeds): Record<string, string> {
  const name = helperNameOf(etcdUnit);
  const description = `Description=Lets etcd-lifeboat start and stop ${etcdUnit}`;
  const cases = Object.entries(UNIT_REQUESTS).map(
    ([request, args]) => `    ${request}) systemctl ${args.join(' ')} "$$0";; \\`,
  );
  return {
    [`${name}.socket`]: `[Unit]
${description}
PartOf=${agentUnit}
[Socket]
ListenStream=${helperSocketOf(etcdUnit)}
SocketUser=${user}
SocketMode=0600
RemoveOnStop=yes
Accept=yes
`,
    [`${name}@.service`]: `[Unit]
${description}
CollectMode=inactive-or-failed
[Service]
ExecStart=-/bin/sh -c 'read -r request; case "$$request" in \\
${cases.join('\n')}
    *) echo unknown request; false;; \\
  esac && echo ${HELPER_DONE}' ${etcdUnit.replaceAll('\\', '\\\\')}
StandardInput=socket
StandardOutput=socket
StandardError=socket
RuntimeMaxSec=30
CapabilityBoundingSet=
NoNewPrivileges=yes
ProtectSystem=strict
ProtectHome=yes
RestrictAddressFamilies=AF_UNIX
`,
  };
}
