/** Every option of the program, each in one row; a command names those that it takes. */
/** The data directory when none is given. */
export const DATA_DEFAULT = '.rainstorm';

export interface OptionText {
  /** as it is typed: `--data DIR` */
  readonly form: string;
  /** what it does; some commands say more in their help */
  readonly says: string;
}

function flag(form: string, says: string) {
  return { form, says, type: 'boolean', default: false } as const;
}

function text(form: string, says: string) {
  return { form, says, type: 'string' } as const;
}

function textOr(otherwise: string, form: string, says: string) {
  return { form, says, type: 'string', default: otherwise } as const;
}

function count(form: string, says: string) {
  return { form, says, type: 'number' } as const;
}

function countOr(otherwise: number, form: string, says: string) {
  return { form, says, type: 'number', default: otherwise } as const;
}

export const options = {
  data: textOr(DATA_DEFAULT, '--data DIR', 'folder of jobs and files (default .rainstorm)'),
  overwrite: flag('--overwrite', 'replace a destination that exists'),
  restart: flag(
    '--restart',
    'discard an unfinished run of the job and begin anew; replace nodes of other versions',
  ),
  now: flag('--now', 'do not wait for work in progress'),
  detach: flag('--detach', 'submit the job, print its id and return'),
  print: flag('--print', 'stream the results to stdout'),
  threads: count(
    '--threads N',
    'threads for batch work beside the main one (default: cores - 2, at most 4)',
  ),
  transport: textOr('in-process', '--transport T', 'connect tasks in-process (default) or by tcp'),
  sync: textOr('group', '--sync MODE', 'sync appends in a group (default), always, or by the os'),
  quiet: flag('--quiet', 'show no progress'),
  hot: flag('--hot', 'the keys that each task gets most often'),
  json: flag('--json', 'print JSON instead of text'),
  from: text('--from BYTE', 'begin at this byte (multi-append: --from VM,... names the nodes)'),
  to: text('--to BYTE', 'end before this byte'),
  format: text('--format FORMAT', 'how a Python file writes its results: json (default) or csv'),
  columns: text('--columns LIST', 'the columns of a csv table: names with commas between them'),
  spreadsheet: flag('--spreadsheet', 'write CSV cells that look like formulas as text'),
  name: text('--name NAME', 'what the job is called (default: as its file)'),
  lines: count('--lines N', 'the last N lines'),
  grep: text('--grep RE', 'only lines that match this regular expression'),
  text: text('--text TYPE', 'try a Unix filter: filter, transform or aggregate'),
  bind: textOr('127.0.0.1', '--bind ADDR', 'local address to listen on (default 127.0.0.1)'),
  port: countOr(7070, '--port N', 'port for TCP and UDP (default 7070; 0 takes a free one)'),
  join: textOr('', '--join LIST', 'host:port,... of nodes of the cluster; none for its first node'),
  advertise: text('--advertise HP', 'host:port at which others reach this node, if not --bind'),
  keyFile: text('--key-file FILE', 'cluster key (`rainstorm keygen`); required beyond loopback'),
  cluster: text(
    '--cluster LIST',
    'host:port,... of nodes to ask (default: RAINSTORM_CLUSTER, then --data)',
  ),
  voters: countOr(5, '--voters N', 'voters of the cluster, at most: 1, 3 or 5 (default)'),
  copies: count('--copies N', 'copies of each file, 1 to 8 (default 3, or as decided before)'),
  replaceAfter: textOr(
    '60s',
    '--replace-after TIME',
    'replace a voter that has been dead this long (default 60s)',
  ),
  repairRate: count('--repair-rate MIB', 'MiB/s that this node may send to repair copies'),
  dropRate: textOr(
    '0',
    '--drop-rate P',
    'drop this share of membership packets (0 to 1), for experiments',
  ),
  remove: text('--remove HP', 'take the vote from the node at this host:port'),
  self: flag('--self', 'only the asked node'),
  ids: flag('--ids', 'show ring ids, in the order of the ring'),
  suspects: flag('--suspects', 'only members that are suspected'),
  protocol: flag('--protocol', 'the failure detector of the cluster'),
  hosts: text('--hosts WHERE', 'a hosts file, or HOST,USER@HOST:PORT,... (or RAINSTORM_HOSTS)'),
  bin: text('--bin FILE', 'the executable to deploy (default: this one)'),
  knownHosts: text(
    '--known-hosts FILE',
    'trusted host keys (default ~/.ssh/known_hosts and /etc/ssh)',
  ),
  passphraseFile: text('--passphrase-file FILE', 'holds the passphrase of the SSH key, mode 0600'),
  passwordFile: text('--password-file FILE', 'holds the password for SSH, mode 0600'),
  clean: flag('--clean', 'also remove the program, the key and the data of the node'),
  ui: flag('--ui', 'show it as a page in the browser; its link is printed'),
  uiBind: textOr(
    '127.0.0.1:7080',
    '--ui-bind HOST:PORT',
    'where the page is served (default 127.0.0.1:7080, or the next free port)',
  ),
  uiCert: text('--ui-cert FILE', 'certificate of the page and its private key, one PEM file'),
  uiHost: text('--ui-host NAME', 'the name under which a proxy passes the page on'),
  uiActions: flag('--ui-actions', 'let the page stop jobs'),
  yes: flag('--yes', 'remove what is listed'),
  help: flag('--help', 'print this page'),
  version: flag('--version', 'print the version'),
} as const satisfies Readonly<Record<string, OptionText>>;

export type FlagName = keyof typeof options;

interface Types {
  readonly boolean: boolean;
  readonly string: string;
  readonly number: number;
}

/** What was given for each option, or its default. */
export type Flags = {
  readonly [N in FlagName]: (typeof options)[N] extends { readonly default: unknown }
    ? Types[(typeof options)[N]['type']]
    : Types[(typeof options)[N]['type']] | undefined;
};
