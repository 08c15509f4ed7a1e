/**
 * Checks the `from` keys of a job file: each must name a stage or a source, they must form no cycle, and
 * every source and stage must be read. Like `job-rules.ts`, this takes unvalidated values of any shape.
 */
import { SOURCE_STAGE } from './job-graph.ts';
import { formatKeyPath, type KeyPath, listAt, type Problem, valueAt } from './job-problems.ts';
import { suggest } from './suggest.ts';

/** A stage or a sink. */
interface Reader {
  readonly path: KeyPath;
  /** Null for a sink. */
  readonly stage: string | null;
  readonly inputs: readonly Input[];
}

interface Input {
  readonly name: string;
  readonly path: KeyPath;
}

/** The key paths of the job's sinks, such as `['sinks', 0]`. */
export function sinkPaths(job: unknown): KeyPath[] {
  const only = valueAt(job, ['sink']) === undefined ? [] : [['sink']];
  return [...only, ...listAt(job, 'sinks').map((_, i) => ['sinks', i])];
}

/** Reports only the first kind of problem that it finds, because each kind tends to cause the later ones. */
export function graphProblems(job: unknown): Problem[] {
  const readers = readersOf(job);
  if (readers === null) return [];
  const sources = listAt(job, 'sources').map((source) => valueAt(source, ['name']));
  const found = [
    takenNames(readers, sources),
    wrongInputs(readers, sources),
    cycles(readers),
    [...unreadSources(readers, sources), ...deadEnds(readers)],
  ];
  return found.find((problems) => problems.length > 0) ?? [];
}

/** Null when other mistakes leave the edges unclear. */
function readersOf(job: unknown): Reader[] | null {
  const stages = listAt(job, 'stages').map((stage) => valueAt(stage, ['name']));
  const names = [SOURCE_STAGE, ...stages.filter((name) => typeof name === 'string')];
  const sinks = sinkPaths(job);
  const hasUniqueNames = new Set(names).size > stages.length;
  if (!hasUniqueNames || stages.length === 0 || sinks.length === 0) return null;
  const reader = (path: KeyPath, stage: string | null, otherwise: string): Reader | null => {
    const at = [...path, 'from'];
    const from = valueAt(job, at) ?? otherwise;
    if (typeof from === 'string') return { path, stage, inputs: [{ name: from, path: at }] };
    if (!Array.isArray(from) || from.length === 0) return null;
    if (from.some((name) => typeof name !== 'string')) return null;
    return { path, stage, inputs: from.map((name, i) => ({ name, path: [...at, i] })) };
  };
  const readers = [
    ...stages.map((_, i) => reader(['stages', i], names[i + 1], names[i])),
    ...sinks.map((path) => reader(path, null, names[stages.length])),
  ];
  return readers.every((each) => each !== null) ? readers : null;
}

/** A source cannot have the name of a stage, since `from` could mean either. */
function takenNames(readers: readonly Reader[], sources: readonly unknown[]): Problem[] {
  return sources.flatMap((name, i) => {
    const isStage = name !== null && readers.some(({ stage }) => stage === name);
    if (!isStage && name !== SOURCE_STAGE) return [];
    const path = ['sources', i, 'name'];
    const why = isStage ? 'is the name of a stage' : 'stands for all sources';
    const says = `${formatKeyPath(path)} cannot be '${name}', which ${why}; choose a different name`;
    return [{ path, says }];
  });
}

function wrongInputs(readers: readonly Reader[], sources: readonly unknown[]): Problem[] {
  const named = sources.filter((name) => typeof name === 'string');
  const names = [SOURCE_STAGE, ...named, ...readers.flatMap(({ stage }) => stage ?? [])];
  return readers.flatMap(({ inputs }) =>
    inputs.flatMap(({ name, path }, i) => {
      const key = formatKeyPath(path);
      if (inputs.findIndex((other) => other.name === name) < i) {
        return [{ path, says: `${key} repeats '${name}'; list each input only once` }];
      }
      if (names.includes(name)) return [];
      const meant = suggest(name, names);
      const guess = meant === null ? '' : `; did you mean '${meant}'?`;
      const says = `${key} names '${name}', which is not a stage or a source${guess} (valid names: ${names.join(', ')})`;
      return [{ path, says }];
    }),
  );
}

/** Reports the first cycle, at the input that names a later stage: every cycle has one. */
function cycles(readers: readonly Reader[]): Problem[] {
  const byName = new Map(readers.map((reader) => [reader.stage, reader]));
  for (const [i, { stage, inputs }] of readers.entries()) {
    for (const { name, path } of inputs) {
      if (stage === null || readers.findIndex((each) => each.stage === name) < i) continue;
      // By stage, the route that its records take to `stage`.
      const routes = new Map([[name, [name, stage]]]);
      for (const [from, route] of routes) {
        for (const input of byName.get(from)?.inputs ?? []) {
          if (!routes.has(input.name)) routes.set(input.name, [input.name, ...route]);
        }
      }
      const cycle = routes.get(stage);
      if (cycle === undefined) continue;
      const says = `${formatKeyPath(path)} creates a cycle: ${cycle.join(' -> ')}; a stage cannot read its own output`;
      return [{ path, says }];
    }
  }
  return [];
}

function unreadSources(readers: readonly Reader[], sources: readonly unknown[]): Problem[] {
  const read = new Set<unknown>(readers.flatMap(({ inputs }) => inputs.map(({ name }) => name)));
  return sources.flatMap((name, i) => {
    if (read.has(SOURCE_STAGE) || read.has(name)) return [];
    const path = ['sources', i];
    const remedy = name === undefined ? 'give it a `name` and use that' : `name '${name}'`;
    const says = `${formatKeyPath(path)} is never read; ${remedy} in the \`from\` of a stage or a sink, or remove it`;
    return [{ path, says }];
  });
}

function deadEnds(readers: readonly Reader[]): Problem[] {
  const read = new Set(readers.flatMap(({ inputs }) => inputs.map(({ name }) => name)));
  return readers.flatMap(({ stage, path }) => {
    if (stage === null || read.has(stage)) return [];
    const says = `the output of the stage '${stage}' goes nowhere; name it in the \`from\` of another stage or of an entry in \`sinks\`, or remove it`;
    return [{ path: [...path, 'name'], says }];
  });
}
