/** `rainstorm sql`. */
import type { Command } from '../command.ts';
import type { FlagName } from '../options.ts';

const NOT_FOR_QUERIES: readonly FlagName[] = ['args'];

/** `run` with a query in place of a file. */
export function sqlCommand(run: Command): Command {
  return {
    ...run,
    usage: 'sql QUERY',
    summary: 'run or resume a SQL query over files, topics or tables',
    help: `The dialect is DuckDB's. A table name in single quotes is a source, and '-' is stdin:

  rainstorm sql "SELECT country, sum(price) FROM 'orders.csv' GROUP BY 1"
  rainstorm sql "FROM 'orders.csv' WHERE price > 0" -o clean.parquet

Results are JSON Lines, or an aligned table on a terminal. With --follow the query keeps reading
its sources and updates its results. A query in a file NAME.sql is a job for \`run\`, \`plan\`,
\`update\` and \`crash-test\`. See \`rainstorm help tutorial\` and \`rainstorm help sql\`.`,
    flags: run.flags.filter((flag) => !NOT_FOR_QUERIES.includes(flag)),
    optionTexts: {
      ...run.optionTexts,
      types: { form: '--types LIST', says: 'types of input columns, as in zip=VARCHAR,n=BIGINT' },
      follow: {
        form: '--follow[=TABLES]',
        says: 'keep reading all or some sources, and update the results',
      },
      tasks: {
        form: '--tasks N',
        says: 'use N threads (default: up to 4), or N tasks on a cluster (default 1)',
      },
      name: { form: '--name NAME', says: 'job name (default: sql- and a hash of the command)' },
    },
  };
}
