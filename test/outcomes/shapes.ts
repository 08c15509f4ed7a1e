/**
 * Which parts of the facts are recorded. The types of `decide/facts.ts` are kept whole. Of the large types that
 * they refer to, only the fields that `decide` reads are kept, so that other changes need no new recording.
 */

interface Shape {
  /** The fields to keep besides those in `parts`, separated by spaces. By default, all are kept. */
  readonly keep?: string;
  /** The shape of each field that has one. For an array, it is that of the elements. */
  readonly parts?: Readonly<Record<string, string>>;
}

/** In place of a shape: the field stays, as an empty array or as null. */
const EMPTY = 'empty';

const SHAPES: Readonly<Record<string, Shape>> = {
  recording: { parts: { decisions: 'decision' } },
  // An answer is stored under its question, whose first word is the topic.
  decision: {
    parts: {
      command: 'command',
      facts: 'facts',
      scripts: 'scripts',
      edit: 'fit',
      state: 'fit',
      fromNow: 'fit',
      input: 'input',
      opened: 'opened',
      savepoint: 'savepoint',
      failedRun: 'job',
      content: 'content',
      destination: 'destination',
      accepted: 'accepted',
    },
  },
  command: {
    keep: `verb restart savepoint ownOnly overwrite replaceRows dropState keepState rebuild fromNow
      reason inheritsReplacing`,
  },
  facts: { parts: { definition: 'definition', earlier: 'earlier', rivals: 'view' } },
  definition: { keep: 'name', parts: { sink: 'sink' } },
  earlier: { parts: { view: 'view', plan: 'job', building: 'view', atWork: 'view' } },
  scripts: { parts: { judged: EMPTY } },
  fit: { parts: { code: 'code', parts: EMPTY, obstacles: EMPTY } },
  code: { keep: 'hasOtherSettings notes', parts: { spec: 'spec' } },
  input: { parts: { rebuilt: 'rebuilt', rebuiltByVersion: 'rebuilt' } },
  rebuilt: { parts: { sources: 'nothing' } },
  opened: { parts: { job: 'described', rivals: 'view', newest: 'newest' } },
  described: { keep: '', parts: { spec: 'spec', streams: 'stream' } },
  stream: { keep: '', parts: { steps: 'step' } },
  newest: { parts: { plan: 'job', left: EMPTY } },
  savepoint: { parts: { header: 'header', plan: 'job' } },
  header: { keep: '', parts: { sinks: 'saved' } },
  saved: { keep: 'kind bytes createdBy' },
  content: {},
  destination: { keep: 'earlier' },
  accepted: {
    parts: { spec: 'spec', destinations: 'destination', history: 'history', restore: 'restore' },
  },
  restore: { parts: { plan: 'job', saved: 'spec' } },
  history: { parts: { previous: 'previous', runs: 'job' } },
  previous: { parts: { view: 'view', plan: 'job', sinks: 'output' } },
  output: { keep: '', parts: { sink: 'sink' } },
  view: {
    keep: 'job name state cause isPending destination',
    parts: { stages: EMPTY, reason: EMPTY },
  },
  job: { keep: 'id', parts: { spec: 'spec' } },
  spec: {
    keep: 'name baseDir names savepoint replaces',
    parts: { sources: 'source', stages: 'stage', queries: 'query', sink: 'sink' },
  },
  source: { keep: 'name file follow reload readBy declaredBy', parts: { connector: 'connector' } },
  sink: { parts: { connector: 'connector' } },
  connector: {},
  stage: { keep: 'name run protocol from', parts: { part: 'part' } },
  part: { keep: 'of inputs outputs', parts: { details: 'step' } },
  step: { keep: 'name kind inputs' },
  query: {
    keep: 'of step digest reads mayChange callsFunctions hasChangesFromSteps',
    parts: { plan: 'plan' },
  },
  plan: { keep: 'appendOnly outputs', parts: { operators: 'operator' } },
  operator: { keep: 'name state' },
  nothing: { keep: '' },
};

type Visitor = (value: object, shape: string) => unknown;

/** A copy of `value` with only the recorded fields. `visit` may replace each object that has a shape. */
export function prune(value: unknown, shape: string, visit: Visitor = (kept) => kept): unknown {
  if (shape === EMPTY) return Array.isArray(value) ? [] : null;
  if (Array.isArray(value)) return value.map((element) => prune(element, shape, visit));
  if (typeof value !== 'object' || value === null) return value;
  if ('$fault' in value || '$thrown' in value) return visit(value, 'error');
  const { keep, parts = {} } = SHAPES[shape];
  const fields = keep?.split(/\s+/) ?? Object.keys(value);
  const kept: Record<string, unknown> = {};
  // The answers stay in the order of their questions.
  const ordered = shape === 'decision' ? Object.keys(value) : Object.keys(value).sort();
  for (const field of ordered) {
    const part = parts[field.split(' ')[0]];
    if (part !== undefined) kept[field] = prune(value[field], part, visit);
    else if (fields.includes(field)) kept[field] = value[field];
  }
  return visit(kept, shape);
}
