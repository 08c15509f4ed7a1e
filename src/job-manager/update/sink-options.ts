/** Decides for each edited setting of a sink whether it takes effect or is refused. None is ignored. */
import { connectorOf } from '../../connectors/index.ts';
import { describeFormat, ownsRows, type SinkSpec } from '../../job/index.ts';
import { differingSetting } from './written-job.ts';

/** The change with which a sink cannot continue, as a clause; null if there is none. */
export function changedSink(stored: SinkSpec, planned: SinkSpec): string | null {
  const setting = fixedSetting(stored, planned) ?? fixedOption(stored, planned);
  return setting && `the sink ${stored.file} would change (${setting})`;
}

/** The stored sink with the options of the edited one, of which `changedSink` approves. */
export function withEditedOptions(stored: SinkSpec, { connector }: SinkSpec): SinkSpec {
  if (stored.connector === undefined || connector === undefined) return stored;
  return { ...stored, connector: { ...stored.connector, options: connector.options } };
}

function fixedSetting(stored: SinkSpec, planned: SinkSpec): string | null {
  const settingsOf = (sink: SinkSpec): unknown => ({
    format: describeFormat(sink),
    keep: sink.keep,
    key: sink.keyBy.join(', '),
    columns: sink.columns.join(', '),
    types: sink.types,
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

function fixedOption(stored: SinkSpec, planned: SinkSpec): string | null {
  const side = connectorOf(stored)?.sink;
  if (side === undefined) return null;
  // Tables that commit together share the connection of the first.
  const editable = stored.committedBy === undefined ? (side.editableOptions ?? []) : [];
  const fixedOf = ({ connector }: SinkSpec): unknown => {
    const options = Object.entries(side.options.parse(connector?.options) as object);
    return Object.fromEntries(options.filter(([name]) => !editable.includes(name)));
  };
  return differingSetting(fixedOf(stored), fixedOf(planned));
}
