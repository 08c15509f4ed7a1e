/** Turns the examples of a release's manual into programs, one for each page. */
import { execFileSync } from 'node:child_process';
import { basename, dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { projectRoot } from '../helpers/processes.ts';
import { FAILING, LIVE, stepsOf } from '../manual/examples.ts';
import { outcomeOf } from './outcome.ts';
import { EXAMPLE_DATABASE, EXAMPLE_MYSQL, type Outcome, type Program } from './program.ts';

const PAGES = ['README.md', 'operators/examples/README.md'];
const MANUAL = 'src/manual/';
const CREATED_TOPIC =
  /^kafka-topics\.sh .* --create --topic (\S+)( --config cleanup\.policy=compact)?$/gm;
/** A message is not recorded, so it makes no difference whether a page shows it. Results would differ. */
const DISCARDED = / > \/dev\/null\b/g;
const LAKE_SINK = /\b(?:delta|iceberg):\/\//;
const GRAMMAR = /^```abnf$/gm;
/** A reader may skip this step of the tutorial, so the tutorial runs with and without it. */
const POSTGRES_STEP = /^## Follow PostgreSQL\n[\s\S]*?(?=^## )/m;

/** The programs of the manual of the commit `release`. */
export function manualPrograms(release: string): Program[] {
  const paths = git('ls-tree', '--name-only', release, MANUAL, ...PAGES).split('\n');
  const pages = paths.filter((path) => path.endsWith('.md'));
  return pages.flatMap((path) => programsOfPage(path, git('show', `${release}:${path}`)));
}

/** Whether one of `pages` begins with the files and commands of `program`, and shows its recorded outcomes. */
export function isShownIn(pages: readonly Program[], program: Program): boolean {
  const recorded = transcriptOf(program);
  return pages.some((page) =>
    isDeepStrictEqual(recorded, transcriptOf(page).slice(0, recorded.length)),
  );
}

function transcriptOf({ steps }: Program): unknown[] {
  return steps.map((step) =>
    step.kind === 'file'
      ? [step.name, step.text]
      : [step.line.replace(DISCARDED, ''), step.recorded],
  );
}

export function programsOfPage(path: string, markdown: string): Program[] {
  const isNestedReadme = basename(path) === 'README.md' && dirname(path) !== '.';
  const topic = basename(isNestedReadme ? dirname(path) : path, '.md').toLowerCase();
  const name = `manual/${topic}`;
  const variants = new Map([[name, markdown.replace(POSTGRES_STEP, '')]]);
  if (POSTGRES_STEP.test(markdown)) variants.set(`${name}-postgres`, markdown);
  const programs = [...variants].map(([variant, text]) => ({
    name: variant,
    description: [`The examples of ${path}.`],
    needs: needsOf(text),
    steps: programSteps(text),
  }));
  return programs.filter(({ steps }) => steps.length > 0);
}

/** Each command starts with the output that the page shows, which a `# live` command waits for. */
function programSteps(markdown: string): Program['steps'] {
  const steps = stepsOf(markdown.replace(GRAMMAR, '```text'));
  const used = steps.slice(0, steps.findLastIndex(({ kind }) => kind === 'command') + 1);
  return used.map((step) => {
    if (step.kind === 'file') return step;
    const line = step.line.replace(LIVE, '  # live');
    return { kind: 'command', line, recorded: shownOutcome(line, step.expected) };
  });
}

/** A page shows the stderr of a command that fails, which is not recorded. */
function shownOutcome(line: string, shown: string): Outcome {
  const code = Number(FAILING.exec(line)?.[1] ?? 0);
  return outcomeOf(line, code, code === 0 ? shown : '');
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
  if (commands.some((line) => line.includes(EXAMPLE_MYSQL))) needs.push('mariadb');
  if (commands.some((line) => LAKE_SINK.test(line))) needs.push('table-formats');
  return needs;
}

function git(...args: string[]): string {
  return execFileSync('git', args, { cwd: projectRoot, encoding: 'utf8' });
}
