import type { Config } from '../config/sections/config-schema.ts';
import { commandKind } from './command/command-kind.ts';
import { containerKind, withContainer } from './container/container-kind.ts';
import { noneKind } from './none/none-kind.ts';
import { processKind } from './process/process-kind.ts';
import { staticPodKind } from './static-pod/static-pod-kind.ts';
import type { HostSections, SupervisorKind } from './supervisor-kind.ts';
import { systemdKind } from './systemd/systemd-kind.ts';

/** Returns the answers of the configured `supervisor.kind`. Reads and changes nothing. */
export function configuredKind(config: HostSections & Pick<Config, 'supervisor'>): SupervisorKind {
  const { supervisor } = config;
  // eslint-disable-next-line no-restricted-syntax -- this is the list of the kinds
  switch (supervisor.kind) {
    case 'systemd': {
      const [unit, { container }] = [systemdKind(supervisor, config), supervisor];
      return container === undefined ? unit : withContainer(unit, { ...supervisor, container }, config);
    }
    case 'container':
      return containerKind(supervisor, config);
    case 'none':
      return noneKind(
        supervisor.watched && configuredKind({ ...config, supervisor: supervisor.watched }),
        config,
      );
    case 'process':
      return processKind(supervisor, config);
    case 'command':
      return commandKind(supervisor, config);
    case 'static-pod':
      return staticPodKind(supervisor, config);
  }
}
