/**
 * Converts the stored spec of a job of any release to today's form. `decodeJobSpec` calls this before it validates.
 *
 * 1. Nothing is written, so a kill cannot interrupt a conversion, and older nodes can still read the record.
 * 2. A spec does not say which release stored it. So each step recognizes its own case, and changes no other spec.
 * 3. The value may be invalid. A step skips what it does not expect, and the validation reports that.
 */
import { withShownColumns } from './shown-columns.ts';

type Fields = Readonly<Record<string, unknown>>;

interface Step {
  /** The last release that stored this form. Only for the reader. */
  readonly until: string;
  /** The objects that it converts, as keys from the top of the spec. A list stands for each of its items. */
  readonly at: readonly string[];
  readonly convert: (fields: Fields) => Fields;
}

const STEP_DETAILS = ['stages', 'part', 'details'];

/** Oldest first. */
const STEPS: readonly Step[] = [
  {
    until: 'Preview 2',
    at: ['sources', 'said', 'stream'],
    convert: ({ floats: _, ...stream }) => stream,
  },
  { until: '1.0.0', at: [], convert: withKindsOfClocks },
  { until: '1.1.0', at: [], convert: ({ sqlVersion: _, ...spec }) => spec },
  { until: '1.1.0', at: ['sources'], convert: withDecimalCheck },
  { until: '1.1.0', at: ['queries'], convert: ({ decimalColumns: _, ...query }) => query },
  { until: '1.1.0', at: ['queries'], convert: withShownColumns },
];

/** Fields that the steps remove. A leader of 1.1.0 gives a job that has them only to a node that names them as features. */
export const CONVERTED_FIELDS: readonly string[] = [
  'sources.said.stream.floats',
  'sqlVersion',
  'sources.checksDecimals',
  ...['delimiter', 'hasCommas', 'parsed', 'read', 'texts', 'thousands'].map(
    (field) => `sources.checksDecimals.${field}`,
  ),
  'queries.sinkNumbers',
  'queries.decimalColumns',
  ...['source', 'uses', 'uses=any', 'uses=number'].map(
    (field) => `queries.decimalColumns.${field}`,
  ),
];

export function upgradeSpec(stored: unknown): unknown {
  return STEPS.reduce((spec, { at, convert }) => converted(spec, at, convert), stored);
}

/**
 * Neither the kind of a clock nor that of a join was stored, and they decide whether a topic is read in the order of its
 * keys. They are taken for a clock of arrival and an as-of join, because a needless order costs only speed.
 */
function withKindsOfClocks(spec: Fields): Fields {
  const isUnknownClock = ({ kind, byArrival }: Fields): boolean =>
    kind === 'timed' && byArrival === undefined;
  const hasConnector = objectsAt(spec, ['sources', 'connector']).length > 0;
  if (!hasConnector || !objectsAt(spec, STEP_DETAILS).some(isUnknownClock)) return spec;
  const withKind = (step: Fields): Fields => {
    if (isUnknownClock(step)) return { ...step, byArrival: true };
    return step.kind === 'join' ? { isAsOf: true, ...step } : step;
  };
  return { ...spec, stages: converted(spec.stages, STEP_DETAILS.slice(1), withKind) };
}

/**
 * A column of text could have any value unless the job's code parsed it. It stays unchecked until the job is edited, and
 * the source keeps its list of columns to convert.
 */
function withDecimalCheck({ checksDecimals: sampled, ...source }: Fields): Fields {
  if (source.decimalCheck !== undefined) return source;
  const namesIn = (list: unknown): string[] => (Array.isArray(list) ? list.map(String) : []);
  const texts = namesIn(isObject(sampled) && sampled.texts);
  const unchecked = [...namesIn(source.textColumns), ...texts].map((name) => name.toLowerCase());
  if (sampled === undefined && unchecked.length === 0) return source;
  return { ...source, decimalCheck: { isDetected: sampled === undefined, texts, unchecked } };
}

/** A copy of `value` in which the objects at `path` are converted. */
function converted(value: unknown, path: Step['at'], convert: Step['convert']): unknown {
  if (Array.isArray(value)) return value.map((item) => converted(item, path, convert));
  if (!isObject(value)) return value;
  if (path.length === 0) return convert(value);
  const [key, ...rest] = path;
  return key in value ? { ...value, [key]: converted(value[key], rest, convert) } : value;
}

function objectsAt(value: unknown, path: Step['at']): Fields[] {
  if (Array.isArray(value)) return value.flatMap((item) => objectsAt(item, path));
  if (!isObject(value)) return [];
  return path.length === 0 ? [value] : objectsAt(value[path[0]], path.slice(1));
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null;
}
