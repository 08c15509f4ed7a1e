/** Completes and checks the sinks that mirror a table (`apply`). */
import { boundSink, boundSource, type MirrorFacts } from '../../connectors/index.ts';
import { fault } from '../../core/index.ts';
import { isPipe, type JobSpec, type SinkSpec, sinksOf } from '../../job/index.ts';
import { unsupported } from './streams/connect-streams.ts';

export interface MirrorInput {
  /** The numbers of the sources whose changes reach the sink. */
  readonly sources: readonly number[];
  /** No step in between can change a row. */
  readonly keepsRows: boolean;
}

/**
 * `sink` with the key and the columns of its source. They stay open until the source has been checked.
 * @throws GRAPH_UNSUPPORTED
 */
export function resolveMirror(spec: JobSpec, sink: SinkSpec, input: MirrorInput): SinkSpec {
  const refused = (problem: string): Error =>
    unsupported(spec, `cannot apply changes to ${sink.file}: ${problem}`);
  if (input.sources.length !== 1) {
    throw refused('the Python file must read them itself, from one source');
  }
  const source = spec.sources[input.sources[0]];
  if (source.file === sink.file) throw refused('it is also the source');
  if (isPipe(sink.file)) throw refused('nothing can be deleted there; write to a file or a URL');
  const bound = boundSource({ id: '', spec }, input.sources[0]);
  if (bound?.side.mirrorFacts === undefined) {
    if (sink.keyBy.length === 0) throw refused(`${source.file} has no key; name it with key=`);
    return sink;
  }
  const checked = source.connector?.checked;
  const facts = checked === undefined ? undefined : bound.side.mirrorFacts(checked);
  if (facts === undefined) return sink;
  const keyBy = sink.keyBy.length > 0 ? sink.keyBy : (facts.identity ?? source.key ?? []);
  const problem = keyProblem(keyBy.map(String), facts, input);
  if (problem !== null) throw refused(problem);
  const isSelected = ([name]: readonly string[]): boolean =>
    sink.columns.length === 0 || sink.columns.includes(name);
  const mirrored = { columns: facts.columns.filter(isSelected) };
  return { ...sink, keyBy, ...(input.keepsRows && { mirrored }) };
}

function keyProblem(
  key: readonly string[],
  { columns, identity, deferrableKey }: MirrorFacts,
  { keepsRows }: MirrorInput,
): string | null {
  if (key.length === 0) {
    return 'the source table has no primary key; add one, or name unique columns with key=';
  }
  if (key.every((name) => deferrableKey.includes(name))) {
    return "the source's primary key is deferrable, so two rows can have the same key within a transaction; name other unique columns with key=";
  }
  const isColumn = (name: string): boolean => columns.some(([column]) => column === name);
  const unknown = key.find((name) => keepsRows && !isColumn(name));
  if (unknown !== undefined) return `the source has no column '${unknown}' to use as the key`;
  const hidden = key.find((name) => isColumn(name) && identity?.includes(name) === false);
  if (hidden === undefined) return null;
  return `the source does not report the old value of the key '${hidden}'; use the primary key, or run ALTER TABLE ... REPLICA IDENTITY FULL`;
}

/**
 * A mirror, like the table of a query, begins by deleting what its sink holds. That needs consent, unless an earlier run of the job has written it.
 * @throws MIRROR_OCCUPIED
 */
export function refuseOccupiedMirrors(spec: JobSpec, delivered: readonly string[]): void {
  for (const output of sinksOf({ id: '', spec })) {
    const { file, apply, isMaintained, again, connector } = output.sink;
    if (!(apply || isMaintained) || again === 'append' || delivered.includes(file)) continue;
    if (boundSink(output)?.side.hasRows?.(connector?.checked))
      throw fault('MIRROR_OCCUPIED', { url: file });
  }
}

/** What the user should know about the mirrors of a resolved job. */
export function notesOnMirrors(spec: JobSpec): string[] {
  if (sinksOf({ id: '', spec }).every(({ sink }) => sink.apply !== true)) return [];
  return spec.sources.flatMap(({ file, connector }, i) => {
    const { omitted = [] } =
      boundSource({ id: '', spec }, i)?.side.mirrorFacts?.(connector?.checked) ?? {};
    const columns = `the generated ${omitted.length === 1 ? 'column' : 'columns'} ${omitted.join(', ')}`;
    return omitted.length === 0
      ? []
      : `warning: a mirror of ${file} lacks ${columns}, which PostgreSQL does not replicate`;
  });
}
