/** The manual covers the whole interface, names nothing that does not exist, and uses standard terms. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { commands } from '../../src/cli/commands.ts';
import { options } from '../../src/cli/options.ts';
import { jobSpecJsonSchema } from '../../src/job/index.ts';
import {
  groups,
  type HelpName,
  isHelpName,
  parseBlocks,
  readPage,
  topics,
} from '../../src/manual/index.ts';
import { checkIds } from '../../src/verify/index.ts';
import { projectRoot, startProcess } from '../helpers/processes.ts';
import { projectFiles, readSource } from '../helpers/tidy/source.ts';
import { codeSpans, pages, readme } from './pages.ts';

const commandNames = [...Object.keys(commands), 'help', 'version'];

/** The code spans in the first column of a page's tables. */
function rowNames(topic: HelpName): string[] {
  const tables = parseBlocks(readPage(topic)).filter((block) => block.kind === 'table');
  return tables.flatMap(({ rows }) => rows.flatMap(([first]) => codeSpans(first)));
}

/** The keys in a JSON Schema, as paths such as `sink.file`. */
function keysOf(schema: unknown, path: readonly string[] = []): string[] {
  if (typeof schema !== 'object' || schema === null) return [];
  return Object.entries(schema).flatMap(([name, part]) =>
    name === 'properties'
      ? Object.entries(part).flatMap(([key, value]) => [
          [...path, key].join('.'),
          ...keysOf(value, [...path, key]),
        ])
      : keysOf(part, path),
  );
}

test('every page is a topic, and the table of contents lists it in its group', (t) => {
  const files = readdirSync(join(projectRoot, 'src', 'manual')).filter((f) => f.endsWith('.md'));
  t.deepEqual(files.sort(), ['README', ...topics].map((name) => `${name}.md`).sort());
  const contents = readSource(projectRoot, 'src/manual/README.md');
  for (const [title, group] of Object.entries(groups)) {
    const row = contents.text.split('\n').find((line) => line.startsWith(`| ${title} |`)) ?? '';
    const linked = [...row.matchAll(/\(([\w-]+)\.md\)/g)].map(([, topic]) => topic);
    t.deepEqual(linked, Object.keys(group));
  }
});

test('every command has a row in the command reference', (t) => {
  const rows = rowNames('commands');
  const missing = commandNames.filter((name) => !rows.some((r) => `${r} `.startsWith(`${name} `)));
  t.deepEqual(missing, []);
});

test('the manual names every option, and no option that does not exist', (t) => {
  const named = new Set(pages.flatMap(({ text }) => codeSpans(text).join(' ').split(' ')));
  const forms = [...Object.values(options).map(({ form }) => form), '--no-spreadsheet'];
  const ours = forms.map((form) => /--[\w-]+/.exec(form)?.[0]);
  const ofOtherPrograms = ['--no-index', '--profile', '--find-links', '--py-files', '--subjects'];
  t.deepEqual(
    [...named].filter((word) => word.startsWith('--') && !ofOtherPrograms.includes(word)).sort(),
    ours.sort(),
  );
});

test('every key of a job file is described on the page of its section', (t) => {
  const described: Record<string, readonly string[]> = {
    sources: rowNames('sources'),
    sink: rowNames('sinks'),
    sinks: rowNames('sinks'),
    autoscale: codeSpans(readPage('scaling')),
  };
  const keys = keysOf(jobSpecJsonSchema());
  t.true(keys.includes('autoscale.cooldown') && keys.includes('stages.keyBy'));
  const missing = keys.filter((path) => {
    const [section, key] = path.includes('.') ? path.split('.') : ['', path];
    return !(described[section] ?? rowNames('job-files')).includes(key);
  });
  t.deepEqual(missing, []);
});

test('every function and keyword argument of the Python API is described outside the generated page', async (t) => {
  const script = `import inspect, rainstorm
from rainstorm.graph.aggregate import Aggregate
steps = [getattr(rainstorm.Stream, name) for name in dir(rainstorm.Stream) if name[0] != '_']
print(*(name for name in rainstorm.__all__ if name.islower()))
for fn in rainstorm.lines, rainstorm.csv, rainstorm.jsonl, Aggregate, *steps:
    print(*(p.name for p in inspect.signature(fn).parameters.values() if p.kind == p.KEYWORD_ONLY))`;
  const cwd = join(projectRoot, 'operators');
  const { stdout, stderr } = await startProcess(t, ['python3', '-B', '-c', script], { cwd }).ended;
  const names = stdout.trim().split(/\s+/);
  t.true(names.includes('gap') && names.includes('jsonl'), stderr);
  const api = topics.filter((topic) => topic !== 'api').map(readPage);
  const described = new Set(api.flatMap(codeSpans).join(' ').split(/\W+/));
  t.deepEqual(
    names.filter((name) => !described.has(name)),
    [],
  );
});

test('the API reference is current; `npm run docs:api` generates it', async (t) => {
  const script = join(projectRoot, 'scripts', 'python', 'api_reference.py');
  const env = { PYTHONPATH: join(projectRoot, 'operators') };
  const { stdout, stderr } = await startProcess(t, ['python3', '-B', script], { env }).ended;
  t.regex(stdout, /^Stream\.timed\(time, late=None, [^)]*\)\n[^#]*^\| `late` \| \w/m, stderr);
  t.is(readPage('api'), stdout);
  const ofConnectors = startProcess(t, ['python3', '-B', script, 'connectors'], { env });
  t.is(readPage('connector-api'), (await ofConnectors.ended).stdout);
});

test('every check of verify is described', (t) => {
  const tables = parseBlocks(readPage('monitoring')).filter((block) => block.kind === 'table');
  const [, ...rows] = tables.find(({ rows }) => rows[0][0] === 'Check')?.rows ?? [];
  t.deepEqual(
    rows.flatMap(([first]) => codeSpans(first)),
    [...checkIds],
  );
});

test('messages and templates refer only to help pages that exist', (t) => {
  const files = projectFiles(projectRoot).filter((path) =>
    /^(src|operators)\/.*\.(ts|py)$/.test(path),
  );
  const references = files.flatMap((path) => {
    const found = readSource(projectRoot, path).text.matchAll(/rainstorm help ([a-z-]+)/g);
    return [...found].map(([, word]) => ({ path, word }));
  });
  t.true(references.length > 0);
  const isCommand = (word: string) => commandNames.some((name) => name.split(' ')[0] === word);
  t.deepEqual(
    references.filter(({ word }) => !isHelpName(word) && !isCommand(word)),
    [],
  );
});

/** Words to avoid, with the term that a reader would search for. Words with an ordinary use are not listed. */
const NONSTANDARD: readonly (readonly [avoid: string, use: string])[] = [
  ['tuples?', 'record'],
  ['destinations?', 'sink or output file'],
  ['(un)?pack(s|ed|ing)?', 'compress, decompress'],
  ['told', 'reported'],
  ['deal(s|t|er)?', 'partition, route'],
  ['in front of', 'upstream, before'],
  ['settle[sd]?|f(ou|i)nds? out', 'resolve, detect'],
  ['anew', 'again, from scratch'],
  ['rests|at rest', 'suspended'],
  ['mend(s|ed)?', 'fix'],
  ['(go|goes|went) on', 'resume, continue'],
  ['take[sn]? in', 'consume, retry'],
  ['remembers|forgets', 'stateful, stateless'],
  ['a sentence', 'error message, warning'],
  ['texts', 'strings'],
  ['held back|choked', 'backpressured'],
  ['pieces?|parcels?', 'chunk, batch'],
  ['journal', 'changelog'],
  ['somebody|nobody|whoever', 'the component, or the user'],
  ['newest time', 'watermark'],
  ['the page', 'web UI'],
];

function nonstandardWords(markdown: string): string[] {
  const prose = markdown.replace(/^```[\s\S]*?^```|`[^`]+`/gm, '_').replace(/\s+/g, ' ');
  return NONSTANDARD.flatMap(([avoid, use]) => {
    const found = prose.match(new RegExp(`\\b(${avoid})\\b`, 'gi')) ?? [];
    return found.map((word) => `${word}: write ${use}`);
  });
}

test('the README and the manual use standard terms', (t) => {
  for (const { path, text } of [readme, ...pages]) t.deepEqual(nonstandardWords(text), [], path);
});

test('a nonstandard term is found in prose, but not in code or inside another word', (t) => {
  t.deepEqual(nonstandardWords('A Packed file in\nfront of the `tuple` package is recommended.'), [
    'Packed: write compress, decompress',
    'in front of: write upstream, before',
  ]);
});
