/** Says what to write instead of the options, commands and formats that users know from other tools. */

type Remedies = Readonly<Record<string, string>>;

const DEAD_LETTERS =
  'remove it, since a job skips bad records and keeps them for `rainstorm dlq show JOB`, unless you pass --strict';

const OPTIONS: Remedies = {
  'params parameter var vars variable set define D':
    'pass --param NAME=VALUE for $NAME in a query, or --args or --env to a Python file',
  p: 'use --tasks N for the parallelism, or --param NAME=VALUE for $NAME in a query',
  'headers no-headers noheader':
    "write csv('FILE', header := false) for an input, or pass --no-header for an output",
  'delim sep separator d':
    "write csv('FILE', delimiter := ';') for an input, or pass --delimiter for an output",
  'skip skip-rows': "write csv('FILE', skip := 1) in the query",
  'limit head': 'add LIMIT 10 to the query',
  'input i': "name the input in the query, as in FROM 'orders.csv', or after the Python file",
  'file f': 'run a saved query with `rainstorm run job.sql`, or use --follow or --format',
  watch: 'use --follow',
  force: 'use --overwrite for a file, --replace-rows for a table, or --restart for a job',
  'from-beginning from-start fresh reprocess':
    "use --restart to read the input again, and add ?start=earliest to a topic's URL",
  'dead-letter dead-letters dead-letter-queue': DEAD_LETTERS,
  explain: 'use --dry-run, or `rainstorm plan FILE`',
  encoding: "write csv('FILE', encoding := 'cp1252') in the query",
  'compress codec gzip zstd':
    'add .gz or .zst to the name, as in -o out.csv.gz, or pass --compression',
  'csv tsv jsonl ndjson parquet markdown pretty output-format': 'use --format, as in --format csv',
  table:
    'name a table at the end of a URL, as in -o sqlite:shop.db/orders, or choose what is printed with --format',
  append: 'add ?again=append to the table or folder that -o names',
  'partition partition-by': "name a folder, as in -o 'sales.parquet/?partitionBy=country'",
  'py python job': 'name the file after the command, as in `rainstorm run job.py`',
  's fromSavepoint': 'start from a savepoint with --from PATH',
  'm jobmanager': 'name the nodes with --cluster HOST:PORT',
  'detached background daemon': 'use --detach on a cluster, or end the command with &',
  'older-than keep-days':
    'list finished jobs with `rainstorm clean`, and free their space with `rainstorm clean JOB --yes`; their logs also expire after 7 days by default',
  O: 'use -o FILE',
  q: 'use --quiet or --silent',
  h: 'use --help',
};

/** For the many options whose name has one of these words, such as `--checkpoint-dir`. The first that applies is shown. */
const SUBJECTS: Remedies = {
  'savepoint restore': 'start from a savepoint with --from PATH',
  'interval backup':
    'remove it, since a job commits continuously, or pass --freshness DURATION to a followed query',
  'checkpoint checkpoints checkpointing snapshot state recovery':
    'a job always saves its state, in the folder that --data DIR names',
  'guarantee exactly semantic': 'remove it, since exactly-once is the default',
  'parallel parallelism workers processes slots cores w': 'use --tasks N',
  'udf udfs function functions module pyfs pyfiles':
    "save the query in a .sql file that begins with `LOAD 'FILE.py';`, and run it with `rainstorm run FILE.sql`",
  'requirements pyreq': 'list the dependencies in a pyproject.toml beside the job',
  'watermark lateness late':
    "declare event time in the job, as in FROM timed('FILE', 'ts', late := '10s') or stream.timed('ts', late='10s')",
  'error errors dlq dead bad': DEAD_LETTERS,
  'broker brokers bootstrap topic group offset beginning':
    "name the topic and its options in a URL, as in 'kafka://HOST:9092/TOPIC?start=earliest&group=NAME'",
  'reset clear fresh': 'use --restart to discard the state of an unfinished job',
  'sink out destination': 'name the output with -o FILE or -o URL',
  memory: 'set the variable RAINSTORM_STATE_MEMORY, as in RAINSTORM_STATE_MEMORY=512MB',
};

const COMMANDS: Remedies = {
  'rm remove delete prune':
    'free the disk space of a finished job with `rainstorm clean JOB --yes`',
  'ls list ps': 'list the jobs with `rainstorm jobs`',
  wait: "use `rainstorm attach JOB` for a cluster job, or the shell's `wait` for a command that ends with &",
  'cancel kill': 'stop a job with `rainstorm stop JOB`',
  'start submit resume': 'start or resume a job with `rainstorm run FILE`',
  'query head cat convert': 'run a query, as in `rainstorm sql "FROM \'orders.csv\'"`',
  'explain schema': 'see the columns and stages of a job with `rainstorm plan FILE`',
  'describe inspect info':
    'see the state of a job with `rainstorm status JOB`, or its columns and stages with `rainstorm plan FILE`',
};

const FORMATS: Remedies = {
  'delta deltalake': 'remove it and name the table, as in -o delta://FOLDER',
  iceberg: "remove it and name the table, as in -o 'iceberg://NAMESPACE/TABLE?warehouse=FOLDER'",
};

/** @param option as it was typed, with its dashes */
export function remedyForOption(option: string): string | undefined {
  return remedyIn(OPTIONS, option.replace(/^--?/, ''));
}

/** @param option as it was typed, with its dashes */
export function remedyForSubject(option: string): string | undefined {
  const words = option.toLowerCase().split(/[-_.]/);
  const isNamed = (names: string): boolean => names.split(' ').some((name) => words.includes(name));
  return Object.entries(SUBJECTS).find(([names]) => isNamed(names))?.[1];
}

export function remedyForScriptOption(script: string, option: string): string {
  return `to pass it to ${script}, write --args='${option} VALUE'`;
}

export function remedyForCommand(name: string): string | undefined {
  return remedyIn(COMMANDS, name);
}

export function remedyForFormat(name: string): string | undefined {
  return remedyIn(FORMATS, name);
}

function remedyIn(remedies: Remedies, name: string): string | undefined {
  return Object.entries(remedies).find(([names]) => names.split(' ').includes(name))?.[1];
}
