/**
 * provision: sets up a cluster on machines over SSH.
 *
 *   const { hosts } = parseHostsFile(text, 'hosts.yaml');
 *   const session = { credentials, clock: systemClock, signal };
 *   const program = await Program.usual();
 *   const how = { restart: false, onlyMissing: false, voters: 5 };
 *   const { rows } = await ensureUp({ hosts, program, session, key, ...how, onProgress });
 *   await takeDown({ hosts, clean: false, session, onProgress });
 *
 * On a host, everything is under one directory, created by `up` and marked with `.rainstorm-node`:
 *
 *   versions/<SHA-256>/rainstorm   executables; `current` links to the version uploaded last
 *   incoming/                      uploads in progress, named by their hash
 *   cluster.key                    mode 0600
 *   node.sh                        starts the node (`launcher.ts`), which joins the hosts in node.seeds
 *   node.env                       the variables of --env-file, mode 0600
 *   node.dead-after                the value of --dead-after, which later commands keep
 *   node.pid                       process id, its start time and its version; node.log beside it
 *   data/                          the data directory of the node
 *
 * A host needs `sh` and a SHA-256 tool. With zstd or gzip, an upload takes a third of the time.
 */
export type { Credentials, Secrets } from './credentials.ts';
export { expandHome } from './credentials.ts';
export { type DownRequest, type DownRow, takeDown } from './down.ts';
export { environmentScript } from './env-file.ts';
export type { Host, HostList } from './host.ts';
export { HostTrust } from './host-trust.ts';
export { parseHostsFile, parseHostWords } from './hosts-file.ts';
export type { ClusterKeyFile, KeyChoice } from './key-choice.ts';
export { Program } from './program.ts';
export type { Progress } from './progress.ts';
export { shellCommand } from './quote.ts';
export { pendingRecovery } from './recovery.ts';
export type { SessionOptions } from './ssh-session.ts';
export { systemdUnit, UNIT_VARIABLES } from './systemd-unit.ts';
export { ensureUp, type UpRequest, type UpResult, type UpRow } from './up.ts';
