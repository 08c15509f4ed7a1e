/** `rainstorm up` and `rainstorm down`: a cluster on machines reached by SSH. */
import { joinShellWords } from '../../job/index.ts';
import { type DownRow, takeDown, type UpRow } from '../../provision/index.ts';
import { ownerKeyFile } from '../../transport/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { humanDuration } from '../format/index.ts';
import { type Io, write } from '../io.ts';
import type { FlagName } from '../options.ts';
import { HOSTS_FLAGS, hostsFailed, provisionUp, readHosts, withSession } from '../provisioning.ts';
import { printListing, type Shown } from './print.ts';

const upColumns: readonly Shown<UpRow>[] = [
  { title: 'HOST', cell: ({ host }) => host },
  { title: 'ADDRESS', cell: ({ address }) => address },
  { title: 'STATE', cell: ({ state }) => state },
  { title: 'VERSION', cell: ({ version }) => version },
  { title: 'NODE ID', cell: ({ id }) => id },
  { title: 'ACTION', cell: ({ action }) => action },
  { title: 'TIME', align: 'right', cell: ({ ms }) => humanDuration(ms) },
];

const downColumns: readonly Shown<DownRow>[] = [
  { title: 'HOST', cell: ({ host }) => host },
  { title: 'ACTION', cell: ({ action }) => action },
  { title: 'TIME', align: 'right', cell: ({ ms }) => humanDuration(ms) },
];

async function up(line: CommandLine, io: Io): Promise<ExitCode> {
  const { bin: program, restart } = line.flags;
  const { rows, key, problem } = await provisionUp(line, io, {
    program,
    restart,
    onlyMissing: false,
  });
  await print(line, io, rows, upColumns);
  const failed = await hostsFailed(rows, line, io);
  if (problem !== null || failed !== null) throw problem ?? failed;
  const addresses = rows.map(({ address }) => address).join(',');
  const withKey = key.path === ownerKeyFile() ? '' : ` --key-file ${joinShellWords([key.path])}`;
  await write(io.stderr, `connect with --cluster ${addresses}${withKey}\n`);
  return 0;
}

async function down(line: CommandLine, io: Io): Promise<ExitCode> {
  const list = await readHosts(line, io);
  const { clean } = line.flags;
  const rows = await withSession(line, io, list, (session, onProgress) =>
    takeDown({ hosts: list.hosts, clean, session, onProgress }),
  );
  await print(line, io, rows, downColumns);
  const failed = await hostsFailed(rows, line, io);
  if (failed !== null) throw failed;
  return 0;
}

async function print<Row extends UpRow | DownRow>(
  line: CommandLine,
  io: Io,
  rows: readonly Row[],
  columns: readonly Shown<Row>[],
): Promise<void> {
  const listing = { rows, columns, none: 'no hosts' };
  if (!line.flags.json) return printListing(line, io, listing);
  const jsonRows = rows.map(({ failure, ...row }) => ({
    ...row,
    reason: failure?.message ?? null,
  }));
  await printListing(line, io, { rows: jsonRows, columns: [], none: 'no hosts' });
}

const reaching = [...HOSTS_FLAGS, 'json', 'quiet'] as const;

export const upCommand: Command = {
  usage: 'up --hosts FILE',
  summary: 'deploy this executable over SSH and start a cluster',
  help: `Hosts that already have the executable and nodes that are already running are left alone, so it is
safe to repeat the command after an interruption. The hosts file lists one host per line, or is YAML:

  user: deploy
  hosts:
    - vm1.example.org
    - { host: 10.0.0.2, port: 2222, identity: ~/.ssh/cluster, bind: 10.0.0.2, fingerprint: 'SHA256:...' }

Per-host keys: host, name, user, port, identity, fingerprint, bind, nodePort, advertise, dir. At the
top level, user, port, identity, nodePort and dir set defaults, and keyFile names the cluster key.
Host keys are verified against known_hosts or the fingerprint. Authentication uses the identity, the
SSH agent or a default key. A passphrase is read from --passphrase-file or RAINSTORM_SSH_PASSPHRASE,
and a password from --password-file; otherwise you are prompted. Nodes that other machines can reach
need a cluster key, which is created if it does not exist.

--restart upgrades a running cluster one node at a time. After each node it waits until voters,
replicas and jobs have recovered, and it stops at the first node or job that does not.

--service installs a systemd unit on each host, so that its node starts at boot and after a crash.
--env-file gives the nodes variables, such as passwords. Hosts keep both, and --dead-after, for later
commands. A running node gets them at its next start; add --restart to apply them now.`,
  flags: [
    ...reaching,
    'bin',
    'keyFile',
    'envFile',
    'service',
    'restart',
    'voters',
    'deadAfter',
  ] satisfies readonly FlagName[],
  optionTexts: {
    restart: {
      form: '--restart',
      says: 'apply a new version or new settings to running nodes, one at a time',
    },
  },
  words: [0, 0],
  run: up,
};

export const downCommand: Command = {
  usage: 'down --hosts FILE',
  summary: 'stop the nodes on the hosts; --clean also removes their data',
  help: `The nodes keep their votes and replicas, so \`up\` brings the same cluster back. Services stay
stopped until then, even after a reboot; --clean uninstalls them.`,
  flags: [...reaching, 'clean'] satisfies readonly FlagName[],
  words: [0, 0],
  run: down,
};
