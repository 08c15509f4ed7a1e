/** Writes what starts a host's node: its launcher and, for a service, its systemd unit. */
import { formatDuration } from '../job/index.ts';
import { launcherScript } from './launcher.ts';
import { stopSignalOf } from './node-process.ts';
import type { RemoteHost } from './remote-host.ts';
import { systemdUnit, UNIT_VARIABLES } from './systemd-unit.ts';

const SETUP_MS = 60_000;

export interface NodeSetup {
  readonly dir: string;
  /** The SHA-256 of an installed executable, which may be of an earlier release. */
  readonly version: string;
  readonly bind: string;
  readonly voters: number;
  /** 0 for the default. A version without the option does not get it. */
  readonly deadAfterMs: number;
  readonly isService: boolean;
}

/** @throws HOST_UNFIT */
export async function setUpNode(far: RemoteHost, setup: NodeSetup): Promise<void> {
  const { dir, version, bind, voters, deadAfterMs, isService } = setup;
  const { name, nodePort, advertise } = far.host;
  const facts = await far.task('inspect', [version, ...UNIT_VARIABLES], SETUP_MS);
  const staysMember = facts.get('can_stay') === 'yes';
  const isPatient = deadAfterMs > 0 && facts.get('can_wait') === 'yes';
  const args = [
    ...['node', '--bind', bind, '--port', String(nodePort)],
    ...['--data', `${dir}/data`, '--voters', String(voters)],
    ...(advertise === null ? [] : ['--advertise', advertise]),
    ...['--key-file', `${dir}/cluster.key`],
    ...(staysMember ? ['--stay-member'] : []),
    ...(isPatient ? ['--dead-after', formatDuration(deadAfterMs)] : []),
  ];
  await far.task('place', ['node.sh', launcherScript({ dir, version, args })]);
  if (!isService) return;
  const unit = systemdUnit({
    description: `RainStorm node ${name}`,
    user: facts.get('manager') === 'system' ? 'root' : null,
    // With `dir` here, the unit would require its mount, and a failed requirement is never retried.
    directory: '/',
    mounts: [],
    env: Object.fromEntries(facts),
    command: ['/bin/sh', `${dir}/node.sh`],
    stopSignal: stopSignalOf(staysMember),
  });
  const unitName = `rainstorm-${name.replace(/[^\w.-]/g, '_')}-${nodePort}.service`;
  await far.task('place_unit', [unitName, unit], SETUP_MS);
}
