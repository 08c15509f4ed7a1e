/** Says what to write instead of the options and commands that users know from other tools. */

type Remedies = Readonly<Record<string, string>>;

const OPTIONS: Remedies = {
  'param params parameter var vars variable set define':
    'put the value into the query, as in `rainstorm sql "... WHERE day = \'$DAY\'"`, or pass --args or --env to a Python file',
  'header headers no-header no-headers noheader':
    "write csv('FILE', header := false) for an input, or COPY (...) TO 'FILE' (HEADER false) for an output",
  'delimiter delim sep separator':
    "write csv('FILE', delimiter := ';') for an input, or COPY (...) TO 'FILE' (DELIMITER ';') for an output",
  encoding: "write csv('FILE', encoding := 'cp1252') in the query",
  'compress compression gzip zstd':
    "add .gz or .zst to the name, as in -o out.csv.gz; for Parquet, write COPY (...) TO 'FILE' (COMPRESSION zstd)",
  'csv tsv jsonl ndjson parquet': 'use --format, as in --format csv',
  append: 'add ?again=append to the table or folder that -o names',
  'partition partition-by': "name a folder, as in -o 'sales.parquet/?partitionBy=country'",
  'parallel parallelism': 'use --tasks',
  q: 'use --quiet or --silent',
  h: 'use --help',
};

const COMMANDS: Remedies = {
  'rm remove delete prune':
    'free the disk space of a finished job with `rainstorm clean JOB --yes`',
  'ls list ps status': 'list the jobs with `rainstorm jobs`',
  'cancel kill': 'stop a job with `rainstorm stop JOB`',
  'start submit resume': 'start or resume a job with `rainstorm run FILE`',
  'query head cat convert': 'run a query, as in `rainstorm sql "FROM \'orders.csv\'"`',
  'explain describe schema': 'see the columns and stages of a job with `rainstorm plan FILE`',
};

/** @param option as it was typed, with its dashes */
export function remedyForOption(option: string): string | undefined {
  return remedyIn(OPTIONS, option.replace(/^--?/, ''));
}

export function remedyForCommand(name: string): string | undefined {
  return remedyIn(COMMANDS, name);
}

function remedyIn(remedies: Remedies, name: string): string | undefined {
  return Object.entries(remedies).find(([names]) => names.split(' ').includes(name))?.[1];
}
