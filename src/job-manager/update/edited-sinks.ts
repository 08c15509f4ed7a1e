/** Whether the sinks of a job can take results with other columns beside those that they have been given. */
import { type ConnectorHost, checkConnectors, type TableFindings } from '../../connectors/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  type EditObstacle,
  isPipe,
  type JobSink,
  type JobSpec,
  namesTable,
  type QueryEdit,
  queryBefore,
  type SinkSpec,
  sinksOf,
  withSinks,
} from '../../job/index.ts';

type Columns = Pick<QueryEdit['outputs'][number], 'added' | 'removed' | 'retyped' | 'nulled'>;

interface Job {
  readonly id: string;
  readonly spec: JobSpec;
  readonly fs: FileSystem;
}

const UNCHANGED: Columns = { added: [], removed: [], retyped: [], nulled: [] };

/** @throws what the check of a table throws */
export async function obstaclesInSinks(
  job: Job,
  host: ConnectorHost,
  edits: readonly QueryEdit[],
): Promise<EditObstacle[]> {
  const outputs = sinksOf(job);
  const changes = outputs.map((output) => columnsOf(output, edits));
  const obstacles = outputs.flatMap(({ sink }, i) => obstaclesInFormat(sink, changes[i]));
  const isReshaped = outputs.map(({ sink }, i) => {
    const { added, removed } = changes[i];
    return namesTable(sink.file) && added.length + removed.length > 0;
  });
  if (!isReshaped.includes(true)) return obstacles;
  const asked = outputs.map(({ sink }, i) =>
    isReshaped[i] ? { ...sink, resultColumns: changes[i].added } : sink,
  );
  const spec = withSinks(job.spec, asked);
  const checked = await checkConnectors({ ...job, spec }, host, undefined, 'sinks');
  for (const [i, { sink }] of sinksOf({ id: job.id, spec: checked.spec }).entries()) {
    if (isReshaped[i]) obstacles.push(...obstaclesInTable(sink, changes[i]));
  }
  return obstacles;
}

/** @param sink has been checked as if the results had only the added columns */
function obstaclesInTable(sink: SinkSpec, { added, removed, nulled }: Columns): EditObstacle[] {
  const { misfit, notNull = [] } = (sink.connector?.checked ?? {}) as TableFindings;
  const obstacles: EditObstacle[] = [];
  if (added.length > 0 && misfit?.ofColumns !== undefined) {
    obstacles.push({
      problem: `RainStorm has not created ${sink.file}, so it cannot give it a new column`,
      remedy: `add ${added.join(', ')} with ALTER TABLE`,
    });
  }
  for (const { name, hasDefault } of notNull) {
    const isIn = (names: readonly string[]): boolean =>
      names.some((other) => other.toLowerCase() === name.toLowerCase());
    if (!hasDefault && isIn(removed) && !isIn(added)) {
      obstacles.push({
        problem: `the edit removes ${name}, which ${sink.file} declares NOT NULL without a default`,
        remedy: 'keep it in the results, or change the table so that the column needs no value',
      });
    } else if (isIn(nulled)) {
      obstacles.push({
        problem: `${sink.file} declares ${name} NOT NULL, and it would be null while the old query finishes its windows`,
        remedy: 'allow null in that column',
      });
    }
  }
  return obstacles;
}

/** What changes for a sink. Python steps after a query make columns of their own. */
function columnsOf(output: JobSink, edits: readonly QueryEdit[]): Columns {
  const found = queryBefore(output);
  const edit = edits.find(({ step }) => step === found?.query.step);
  if (edit === undefined || !found?.isDirect) return UNCHANGED;
  const own = edit.outputs.filter(({ name }) => name === output.name);
  const candidates = own.length > 0 ? own : edit.outputs;
  const { columns } = output.sink;
  const written = (change: keyof Columns): string[] =>
    candidates
      .flatMap((candidate) => candidate[change])
      .filter((name) => columns.length === 0 || columns.includes(name));
  return {
    added: written('added'),
    removed: written('removed'),
    retyped: written('retyped'),
    nulled: written('nulled'),
  };
}

function obstaclesInFormat(sink: SinkSpec, { added, removed, retyped }: Columns): EditObstacle[] {
  const { file, header, format, connector } = sink;
  const checked = connector?.checked as { schemaIds?: { value?: number } } | null | undefined;
  const changed = [...added, ...removed, ...retyped];
  if (checked?.schemaIds?.value !== undefined && changed.length > 0) {
    const problem = `${file} is written with the schema that it had when the job started, and the edit changes ${changed.join(', ')}`;
    return [{ problem, remedy: 'keep the columns of the results and their types' }];
  }
  const obstacles: EditObstacle[] = [];
  const hasFixedHeader = header !== undefined && (header.newFields === 'fail' || isPipe(file));
  const isOfChanges = header?.columns.join() === 'op,before,after';
  const unknown = added.filter((name) => !header?.columns.includes(name));
  if (hasFixedHeader && !isOfChanges && unknown.length > 0) {
    obstacles.push({
      problem: `the CSV header of ${isPipe(file) ? 'stdout' : file} has been written without ${unknown.join(', ')}`,
      remedy: 'keep the columns of the results, or write JSON Lines in a new job',
    });
  }
  if ((namesTable(file) || format === 'parquet') && retyped.length > 0) {
    obstacles.push({
      problem: `${file} holds ${retyped.join(', ')} in another type`,
      remedy: 'cast the column to the type that it had, or give it another name',
    });
  }
  return obstacles;
}
