/** The defaults, environment variables and metrics in the manual are those of the code. */
import test from 'ava';
import { z } from 'zod';
import { kebabCase } from '../../src/cli/command-line.ts';
import { options } from '../../src/cli/options.ts';
import { connectors } from '../../src/connectors/registry.ts';
import { jobSpecJsonSchema } from '../../src/job/index.ts';
import { parseBlocks, readPage } from '../../src/manual/index.ts';
import { projectRoot } from '../helpers/processes.ts';
import { projectFiles, readSource } from '../helpers/tidy/source.ts';
import { CONNECTOR_PAGES, codeSpans, hasWrittenUrls, pages } from './pages.ts';

interface Schema {
  readonly properties?: Record<string, Schema>;
  readonly items?: Schema;
  readonly default?: unknown;
}

/** The code's default, by the name under which the manual lists the option. */
type Defaults = Record<string, unknown>;

/** The two ways to state a default: "`group` (default)" and "Default: `group`." */
const STATED_DEFAULT = /\S+ \(default\b|Default: .*?\.(?= |$)/g;
/** These mean that an option is off or unset, which the manual need not say. */
const UNSET = ['', '0', 'false'];

function defaultsOf(schema: Schema | undefined, prefix = ''): Defaults {
  const defaults: Defaults = {};
  for (const [name, property] of Object.entries(schema?.properties ?? {})) {
    defaults[`${prefix}${name}`] = property.default;
    Object.assign(defaults, defaultsOf(property, `${prefix}${name}.`));
  }
  return defaults;
}

/** The words with which the table rows of an option state its default. */
function statedDefault(markdown: string, option: string): string[] {
  const tables = parseBlocks(markdown).filter((block) => block.kind === 'table');
  const words: string[] = [];
  for (const [first, ...cells] of tables.flatMap(({ rows }) => rows)) {
    const names = codeSpans(first).map((span) => span.split(' ')[0]);
    if (!names.includes(option)) continue;
    const statements = cells.join(' ').match(STATED_DEFAULT) ?? [];
    words.push(...(statements.join(' ').match(/[\w.:-]*\w/g) ?? []));
  }
  return words;
}

/** The options whose default, a string or a number, is missing or different in `markdown`. */
function misstated(markdown: string, defaults: Defaults): string[] {
  const wrong: string[] = [];
  for (const [option, value] of Object.entries(defaults)) {
    const isScalar = typeof value === 'string' || typeof value === 'number';
    if (!isScalar || UNSET.includes(String(value))) continue;
    if (!statedDefault(markdown, option).includes(String(value))) wrong.push(`${option}=${value}`);
  }
  return wrong;
}

function distinctMatches(text: string, pattern: RegExp): string[] {
  return [...new Set(text.match(pattern))].sort();
}

test('a wrong or missing default is found', (t) => {
  const table = `| Option | Meaning |
|---|---|
| \`a\` | From 1 to 8. Default: 3. |
| \`b\` | \`x\` (default) or \`y\`. |
| \`c\` | Up to 5. |
`;
  t.deepEqual(misstated(table, { a: 3, b: 'x' }), []);
  t.deepEqual(misstated(table, { a: 8, b: 'y', c: 5 }), ['a=8', 'b=y', 'c=5']);
});

test('the manual states the defaults of the command line', (t) => {
  const defaults: Defaults = {};
  for (const [name, option] of Object.entries(options)) {
    if ('default' in option) defaults[`--${kebabCase(name)}`] = option.default;
  }
  t.truthy(defaults['--port']);
  t.deepEqual(misstated(`${readPage('commands')}\n${readPage('monitoring')}`, defaults), []);
});

test('the manual states the defaults of jobs and stages', (t) => {
  const { stages, sink: _, ...jobKeys } = (jobSpecJsonSchema() as Schema).properties ?? {};
  const defaults = { ...defaultsOf({ properties: jobKeys }), ...defaultsOf(stages.items) };
  t.truthy(defaults.retention && defaults.deadline);
  t.deepEqual(misstated(readPage('job-files'), defaults), []);
});

test("the manual states the defaults in each connector's schema", (t) => {
  const all: Defaults = {};
  for (const { kind, source, sink } of connectors.filter(hasWrittenUrls)) {
    const markdown = CONNECTOR_PAGES[kind].map(readPage).join('\n');
    for (const side of [source, sink].filter((side) => side !== undefined)) {
      const schema = z.toJSONSchema(side.options, { io: 'input', unrepresentable: 'any' });
      const defaults = defaultsOf(schema as Schema);
      t.deepEqual(misstated(markdown, defaults), [], kind);
      Object.assign(all, defaults);
    }
  }
  t.truthy(all['roll.every'] && all.poll);
});

test('the manual names the variables that the engine reads, and none of ours that does not exist', (t) => {
  const ofTheTerminal = ['LANG', 'LC_ALL', 'LC_CTYPE', 'TERM'];
  const internal = ['RAINSTORM_COMMAND', 'RAINSTORM_FAILPOINT', 'RAINSTORM_KEY_FILE'];
  const paths = projectFiles(projectRoot).filter((path) =>
    /^(src|operators)\/.*\.(ts|py)$/.test(path),
  );
  const source = paths.map((path) => readSource(projectRoot, path).text).join('\n');
  const manual = pages.map(({ text }) => text).join('\n');
  const named = distinctMatches(manual, /\b[A-Z][A-Z\d_]*[A-Z\d]\b/g);
  const read = distinctMatches(source, /(?<=\benv\.)[A-Z][A-Z\d_]+\b/g);
  const undocumented = read.filter((name) => !named.includes(name));
  t.true(read.includes('AWS_CONFIG_FILE'));
  t.deepEqual(
    undocumented.filter((name) => ![...ofTheTerminal, ...internal].includes(name)),
    [],
  );
  const ours = distinctMatches(source, /\bRAINSTORM_\w+/g);
  t.deepEqual(
    named.filter((name) => name.startsWith('RAINSTORM_') && !ours.includes(name)),
    [],
  );
});

test('the manual lists exactly the metrics that exist', (t) => {
  const metricName = /\b(rainstorm|process)_[a-z_]+/g;
  const files = ['src/page/metrics.ts', 'src/page/job-metrics.ts'];
  const code = files.map((file) => readSource(projectRoot, file).text).join('');
  const exported = distinctMatches(code, metricName);
  t.true(exported.includes('rainstorm_lag_seconds'));
  t.deepEqual(distinctMatches(readPage('monitoring'), metricName), exported);
});
