/** Turns the examples of a release's manual into programs, one for each page. */
import { execFileSync } from 'node:child_process';
import { basename, dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { projectRoot } from '../helpers/processes.ts';
import { LIVE, stepsOf } from '../manual/examples.ts';
import { outcomeOf } from './outcome.ts';
import { EXAMPLE_DATABASE, type Program, recordingOf } from './program.ts';

const PAGES = ['README.md', 'operators/examples/README.md'];
const MANUAL = 'src/manual/';
const CREATED_TOPIC =
  /^kafka-topics\.sh .* --create --topic (\S+)( --config cleanup\.policy=compact)?$/gm;
/** Tables, topics, webhooks, folders and the files whose names mean the same to `--to` and `-o`. */
const SAME_SINK =
  /^['"]?(?:(?:sqlite:|http:|\$DB\/|\$KAFKA\/)|[^.]+(?:\/|\.jsonl|\.txt|\.parquet\/?)(?:[?'"]|$))/;
/** A message is not recorded, so it makes no difference whether a page shows it. Results would differ. */
const DISCARDED = / > \/dev\/null\b/g;
const GRAMMAR = /^```abnf$/gm;
/** A reader may skip this step of the tutorial, so the tutorial runs with and without it. */
const POSTGRES_STEP = /^## Follow PostgreSQL\n[\s\S]*?(?=^## )/m;

/**
 * The programs of the manual of `release`. A page that `stored` already has joins that program. Releases without
 * `src/manual` have no sessions to extract; their examples are completed in `programs/readme`.
 */
export function manualPrograms(release: string, stored: readonly Program[]): Program[] {
  const paths = git('ls-tree', '--name-only', release, MANUAL, ...PAGES).split('\n');
  if (!paths.some((path) => path.startsWith(MANUAL))) return [];
  const pages = paths.filter((path) => path.endsWith('.md'));
  const programs = pages.flatMap((path) =>
    programsOfPage(release, path, git('show', `${release}:${path}`)),
  );
  return programs.map(
    (program) => stored.find((candidate) => haveSameSteps(candidate, program)) ?? program,
  );
}

/** Whether one of `pages` begins with the files and commands of `program`, and shows what all its releases did. */
export function isShownIn(pages: readonly Program[], program: Program): boolean {
  const recorded = program.releases.map((release) => transcriptOf(program, release));
  return pages.some((page) => {
    const shown = transcriptOf(page, page.releases[0]).slice(0, program.steps.length);
    return recorded.every((transcript) => isDeepStrictEqual(transcript, shown));
  });
}

export function transcriptOf({ steps }: Program, release: string): unknown[] {
  return steps.map((step) =>
    step.kind === 'file'
      ? [step.name, withShortOutputOption(step.text)]
      : [withShortOutputOption(step.line.replace(DISCARDED, '')), recordingOf(step, release)],
  );
}

/** Spells `--to` as `-o` where both give the same job, which `cli/output-option.test.ts` checks. */
function withShortOutputOption(script: string): string {
  return script
    .replace(/ --to (\S+\.csv) --format csv\b/g, ' -o $1')
    .replace(/ --to (\S+)/g, (option, sink) => (SAME_SINK.test(sink) ? ` -o ${sink}` : option));
}

export function programsOfPage(release: string, path: string, markdown: string): Program[] {
  const isNestedReadme = basename(path) === 'README.md' && dirname(path) !== '.';
  const topic = basename(isNestedReadme ? dirname(path) : path, '.md').toLowerCase();
  const name = `manual/${topic}-${release}`;
  const variants = new Map([[name, markdown.replace(POSTGRES_STEP, '')]]);
  if (POSTGRES_STEP.test(markdown)) variants.set(`${name}-postgres`, markdown);
  const programs = [...variants].map(([variant, text]) => ({
    name: variant,
    description: [`The examples of ${path}.`],
    releases: [release],
    needs: needsOf(text),
    steps: programSteps(release, text),
  }));
  return programs.filter(({ steps }) => steps.length > 0);
}

/** Each command starts with the output that the page shows, which a `# live` command waits for. */
function programSteps(release: string, markdown: string): Program['steps'] {
  const steps = stepsOf(markdown.replace(GRAMMAR, '```text'));
  const used = steps.slice(0, steps.findLastIndex(({ kind }) => kind === 'command') + 1);
  return used.map((step) => {
    if (step.kind === 'file') return step;
    const line = step.line.replace(LIVE, '  # live');
    const shown = outcomeOf(line, 0, step.expected);
    return { kind: 'command', line, outcomes: new Map([[release, shown]]) };
  });
}

function needsOf(markdown: string): string[] {
  const commands = markdown.split('\n').filter((line) => line.startsWith('$ '));
  const needs = [];
  if (commands.some((line) => line.includes(EXAMPLE_DATABASE))) needs.push('postgres');
  if (commands.some((line) => line.startsWith('$ export KAFKA='))) needs.push('kafka');
  for (const [, topic, compaction] of markdown.matchAll(CREATED_TOPIC))
    needs.push(compaction ? `compacted-topic=${topic}` : `topic=${topic}`);
  if (commands.some((line) => line.startsWith('$ export REGISTRY='))) needs.push('registry');
  if (commands.some((line) => line.startsWith('$ export AWS_ENDPOINT_URL_S3='))) needs.push('s3');
  if (commands.some((line) => line.includes(" --spark 'local"))) needs.push('spark');
  if (/^(?:from|import) deltalake\b/m.test(markdown)) needs.push('table-formats');
  return needs;
}

function haveSameSteps(first: Program, second: Program): boolean {
  const textOf = ({ steps }: Program) =>
    steps.map((step) => (step.kind === 'file' ? [step.name, step.text] : step.line));
  return isDeepStrictEqual(textOf(first), textOf(second));
}

function git(...args: string[]): string {
  return execFileSync('git', args, { cwd: projectRoot, encoding: 'utf8' });
}
