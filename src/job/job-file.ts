/**
 * Reads a job file: YAML in, `JobSpec` out, or every mistake with its line.
 *
 * F1. Nothing is guessed: an unknown key, a repeated key, a wrong type or a tag is a mistake.
 * F2. All mistakes are reported together, in the order of the text, each as
 *     `file:line:column: key what is wrong, what is allowed`. If the text is not valid YAML, only its
 *     syntax errors are reported.
 * F3. Work is bounded: the text by `JOB_FILE_BYTES_MAX`, aliases by `ALIASES_MAX` (so a small file
 *     cannot unfold into a huge one), the report by `PROBLEMS_SHOWN`.
 */

import { basename, dirname } from 'node:path';
import { crc32, fault, present } from '../core/index.ts';
import { parseDuration, parseFreshness } from './duration.ts';
import { sinkPaths } from './graph-rules.ts';
import { listAt, type Problem, schemaProblems, valueAt } from './job-problems.ts';
import { ruleProblems } from './job-rules.ts';
import { type JobFile, jobFileSchema } from './job-schema.ts';
import { type JobSpec, operatorCandidates, type StageSpec } from './job-spec.ts';
import { isParquetName, refuseForeignName } from './output-name.ts';
import { isQuery } from './query-stage.ts';
import { NAME_FORM, NAME_RULE } from './schema-fields.ts';
import { setUrlsAside } from './url-entries.ts';
import { storedGraph } from './written-graph.ts';
import { openYaml, type YamlText } from './yaml-text.ts';

/** Largest job file, in bytes of UTF-8 (F3). */
export const JOB_FILE_BYTES_MAX = 1024 * 1024;
const PROBLEMS_SHOWN = 30;
/** The name of a sink that the job file does not name. */
const ONLY_SINK = 'output';

interface PlacedProblem {
  readonly line: number;
  readonly column: number;
  readonly says: string;
}

/**
 * Reads the job file `text`.
 * @param path where it was found, as it should appear in messages; names the job by default
 * @param baseDir the folder that its paths are relative to; make it absolute for a job that is kept
 * @param isStream whether the file at a path is a Python stream, which may declare sources and sinks itself
 * @throws fault JOB_FILE_INVALID with one line per mistake (F2)
 */
export function parseJobFile(
  text: string,
  path: string,
  baseDir = dirname(path),
  isStream: (path: string) => boolean = () => false,
): JobSpec {
  const bytes = Buffer.byteLength(text);
  if (bytes > JOB_FILE_BYTES_MAX) {
    const says = `the file is too large: ${bytes} bytes, and the limit is ${JOB_FILE_BYTES_MAX}`;
    throw invalid(path, [{ line: 1, column: 1, says }]);
  }
  const yaml = openYaml(text);
  if (yaml.broken) throw invalid(path, yaml.mistakes);
  for (const sink of sinkPaths(yaml.value)) chooseParquet(valueAt(yaml.value, sink));
  // The options of a URL belong to its connector, so they are set aside while the schema is checked.
  const urls = setUrlsAside(withPipes(yaml.value, baseDir, isStream));
  const value = urls.job;
  const checked = jobFileSchema.safeParse(value);
  const found = checked.success ? [] : schemaProblems(value, checked.error.issues, yaml.textOf);
  const problems = [...urls.problems, ...found, ...ruleProblems(value)];
  const placed = [...yaml.mistakes, ...problems.map((problem) => place(yaml, problem))];
  if (placed.length > 0) throw invalid(path, placed);
  const job = present(checked.data, 'a job without problems was parsed');
  for (const sink of sinkPaths(job)) {
    if (valueAt(value, [...sink, 'format']) !== undefined) continue;
    refuseForeignName(
      String(valueAt(job, [...sink, 'file'])),
      'a name such as out.jsonl, or set `format:` in the sink to write text under this name',
    );
  }
  urls.restore(job);
  return normalise(job, path, baseDir);
}

/** The numbers of the sources for which a valid job file sets no `format`. */
export function undeclaredFormats(text: string): number[] {
  const sources = listAt(openYaml(text).value, 'sources');
  return [...sources.keys()].filter((i) => valueAt(sources[i], ['format']) === undefined);
}

/**
 * A job that starts or ends with a query or a Python stream may leave out its sources or its sink. They
 * default to stdin and stdout, as on the command line, and are dropped if the file has paths for its own.
 */
function withPipes(job: unknown, baseDir: string, isStream: (path: string) => boolean): unknown {
  const stages = listAt(job, 'stages');
  if (typeof job !== 'object' || stages.length === 0) return job;
  const operatorDirs = listAt(job, 'operatorDirs').filter((dir) => typeof dir === 'string');
  const runsStream = (stage: unknown): boolean => {
    const run = valueAt(stage, ['run']);
    if (typeof run !== 'string') return false;
    if (!run.endsWith('.py')) return isQuery(run);
    return operatorCandidates({ baseDir, operatorDirs }, run).some(
      (candidate) => candidate.kind === 'file' && isStream(candidate.path),
    );
  };
  const lacksSources = valueAt(job, ['sources']) === undefined && runsStream(stages[0]);
  const lacksSink =
    sinkPaths(job).length === 0 &&
    valueAt(job, ['sinks']) === undefined &&
    runsStream(stages.at(-1));
  return {
    ...job,
    ...(lacksSources && { sources: [{ file: '-' }] }),
    ...(lacksSink && { sink: { file: '-', format: 'value', again: 'replace' } }),
  };
}

/** A sink without a `format` gets `parquet` from its name. */
function chooseParquet(sink: unknown): void {
  const name = valueAt(sink, ['url']) ?? valueAt(sink, ['file']);
  if (typeof name !== 'string' || valueAt(sink, ['format']) !== undefined) return;
  if (isParquetName(name)) Object.assign(sink as object, { format: 'parquet' });
}

/** Like `parseJobFile`, for a job that a command has built as an object. @throws fault JOB_FILE_INVALID */
export function checkJob(job: object, path: string, baseDir: string): JobSpec {
  const text = JSON.stringify(job);
  const checked = jobFileSchema.safeParse(job);
  const isValid = checked.success && ruleProblems(job).length === 0;
  if (isValid && Buffer.byteLength(text) <= JOB_FILE_BYTES_MAX)
    return normalise(checked.data, path, baseDir);
  return parseJobFile(text, path, baseDir); // JSON is YAML, so this reports what is wrong
}

function at(path: string, { line, column }: PlacedProblem): string {
  return `${path}:${line}:${column}`;
}

function place(yaml: YamlText, problem: Problem): PlacedProblem {
  return { ...yaml.placeOf(problem.path, problem.unknownKey), says: problem.says };
}

function invalid(path: string, problems: readonly PlacedProblem[]): Error {
  const sorted = problems.toSorted((a, b) => a.line - b.line || a.column - b.column);
  const shown = sorted.slice(0, PROBLEMS_SHOWN);
  const lines = shown.map((problem) => `${at(path, problem)}: ${problem.says}`);
  if (sorted.length > PROBLEMS_SHOWN) lines.push(`and ${sorted.length - PROBLEMS_SHOWN} more`);
  return fault('JOB_FILE_INVALID', { path, problems: listed(lines) });
}

/** Formats the end of an error message: a single problem inline, or several on lines of their own. */
export function listed(problems: readonly string[]): string {
  return problems.length === 1 ? problems[0] : `\n${problems.join('\n')}`;
}

/** The initial values of the stage settings that the job manager decides, and that a job file cannot set. */
export const UNDECIDED = {
  logsState: false,
  movesState: false,
  times: 'own',
  anyOrder: false,
} as const satisfies Partial<StageSpec>;

/** Turns a valid job file into a spec, with durations in milliseconds and the graph in its stored form. */
function normalise(file: JobFile, path: string, baseDir: string): JobSpec {
  const { retention, freshness, sink, sinks, ...job } = file;
  const stages = job.stages.map(({ deadline, from = [], ...stage }) => {
    const deadlineMs = present(parseDuration(deadline), 'a checked deadline');
    return { ...stage, from, deadlineMs, ...UNDECIDED };
  });
  return {
    ...job,
    retentionMs: present(parseDuration(retention), 'a checked retention'),
    ...(freshness !== undefined && {
      freshnessMs: present(parseFreshness(String(freshness)), 'a checked freshness'),
    }),
    name: job.name ?? nameFrom(path),
    baseDir,
    names: 'local',
    ...storedGraph(
      job.sources,
      stages,
      sinks ?? [{ ...present(sink, 'a checked sink'), name: ONLY_SINK }],
    ),
  };
}

/**
 * Derives a job name from a file name: `Café sales.yaml` gives `Cafe-sales`. If no usable character is left, as
 * in `出力.txt`, the name has a checksum instead, so that two such files are two jobs.
 */
export function nameFrom(path: string): string {
  const base = basename(path);
  const stem = base.replace(/(?<=.)\.[^.]*$/, ''); // without the last extension
  const name = stem
    .normalize('NFD')
    .replace(/\p{M}/gu, '') // the accents, which NFD has separated from their letters
    .replace(/[^A-Za-z0-9._-]+/g, '-')
    .replace(/^[^A-Za-z0-9]+/, '')
    .slice(0, 64);
  if (NAME_FORM.test(name)) return name;
  return `job-${crc32(Buffer.from(base)).toString(16).padStart(8, '0')}`;
}

/** The same job under another name. @throws USAGE */
export function withName(spec: JobSpec, name: string): JobSpec {
  if (!NAME_FORM.test(name)) {
    throw fault('USAGE', { problem: `--name must be ${NAME_RULE}, got ${JSON.stringify(name)}` });
  }
  return { ...spec, name };
}
