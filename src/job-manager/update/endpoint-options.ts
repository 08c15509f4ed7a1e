/** Decides for each edited setting of a source or a sink whether it takes effect or is refused. None is ignored. */
import { addressOf, connectorOf, splitOptions } from '../../connectors/index.ts';
import {
  describeFormat,
  type JobSpec,
  ownsRows,
  type SinkSpec,
  type SourceSpec,
  sinkSpecs,
} from '../../job/index.ts';
import { differingSetting } from './written-job.ts';

type Role = 'source' | 'sink';
type Endpoint = SourceSpec | SinkSpec;

/** The change with which a source cannot continue, as a clause; null if there is none. */
export function changedSource(stored: SourceSpec, planned: SourceSpec): string | null {
  const { file } = stored;
  const option = fixedOption('source', stored, planned);
  if (option !== null) return `the source ${file} would change (${option})`;
  const gainsReload = stored.reload === undefined && planned.reload?.everyMs !== undefined;
  return gainsReload ? `${file} is read only once, and would now be reloaded` : null;
}

/** The stored source with the settings of the edited one, of which `changedSource` approves. */
export function editedSource(stored: SourceSpec, planned: SourceSpec): SourceSpec {
  const { rate, splits, reload = {} } = planned;
  return {
    ...withEditedOptions(stored, planned),
    rate,
    ...(stored.reload && { reload }),
    ...(splits && { splits }),
  };
}

/** The change with which a sink cannot continue, as a clause; null if there is none. */
export function changedSink(stored: SinkSpec, planned: SinkSpec): string | null {
  const setting = fixedSetting(stored, planned) ?? fixedOption('sink', stored, planned);
  return setting && `the sink ${stored.file} would change (${setting})`;
}

/** The stored sink with the settings of the edited one, of which `changedSink` approves. */
export function editedSink(stored: SinkSpec, planned: SinkSpec): SinkSpec {
  const edited = withEditedOptions(stored, planned);
  return isRewritten(stored) ? { ...edited, types: planned.types } : edited;
}

/** A single Parquet file is written from all results each time, so its declared types may change. */
function isRewritten({ format, connector }: SinkSpec): boolean {
  return format === 'parquet' && connector === undefined;
}

export function withEditedOptions<Spec extends Endpoint>(
  stored: Spec,
  { connector }: Endpoint,
): Spec {
  if (stored.connector === undefined || connector === undefined) return stored;
  const { options, plugin } = connector;
  return { ...stored, connector: { ...stored.connector, options, ...(plugin && { plugin }) } };
}

/** Tables that are read or committed together use the connection of the first, so their addresses and options must stay equal. */
export function changedConnection(spec: JobSpec): string | null {
  const sources = spec.sources.filter(
    ({ readBy, isRemoved }) => readBy !== undefined && !isRemoved,
  );
  const sinks = sinkSpecs(spec).filter(({ committedBy }) => committedBy !== undefined);
  return (
    unequalOptions(
      'source',
      Map.groupBy(sources, ({ readBy }) => readBy),
    ) ??
    unequalOptions(
      'sink',
      Map.groupBy(sinks, ({ committedBy }) => committedBy),
    )
  );
}

function unequalOptions(
  role: Role,
  groups: ReadonlyMap<unknown, readonly Endpoint[]>,
): string | null {
  const accessOf = (table: Endpoint) => {
    const own = connectorOf(table)?.[role]?.tableOptions;
    return [addressOf(table), splitOptions({ ...optionsOf(role, table).editable }, own).others];
  };
  for (const [first, ...others] of groups.values()) {
    const other = others.find((table) => differingSetting(accessOf(first), accessOf(table)));
    if (other !== undefined)
      return `${first.file} and ${other.file} share a connection, and would get different options for it`;
  }
  return null;
}

function fixedSetting(stored: SinkSpec, planned: SinkSpec): string | null {
  const settingsOf = (sink: SinkSpec): unknown => ({
    format: describeFormat(sink),
    keep: sink.keep,
    key: sink.keyBy.join(', '),
    columns: sink.columns.join(', '),
    types: isRewritten(stored) ? undefined : sink.types,
    spreadsheet: sink.spreadsheet,
    header: stored.header?.newFields === 'fail' ? sink.header?.columns.join(', ') : undefined,
  });
  if (stored.apply !== planned.apply) return 'apply';
  if (stored.partitionBy?.join() !== planned.partitionBy?.join()) return 'partitionBy';
  // Otherwise `again` concerns only the next run, which takes it from the script.
  if (ownsRows(stored) !== ownsRows({ ...stored, again: planned.again })) return 'again';
  // A mirror without a key of its own has that of its source.
  const keyBy = planned.apply && planned.keyBy.length === 0 ? stored.keyBy : planned.keyBy;
  return differingSetting(settingsOf(stored), settingsOf({ ...planned, keyBy }));
}

function fixedOption(role: Role, stored: Endpoint, planned: Endpoint): string | null {
  return differingSetting(optionsOf(role, stored).fixed, optionsOf(role, planned).fixed);
}

/** With their defaults. */
function optionsOf(role: Role, endpoint: Endpoint): Record<'editable' | 'fixed', object> {
  const side = connectorOf(endpoint)?.[role];
  const options = { ...(side?.options.parse(endpoint.connector?.options) ?? {}) };
  const { chosen, others } = splitOptions(options, side?.editableOptions);
  return { editable: chosen, fixed: others };
}
