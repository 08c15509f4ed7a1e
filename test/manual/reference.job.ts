/** The reference lists every option that the code accepts for SQL and for the connectors. */
import { join } from 'node:path';
import test from 'ava';
import { z } from 'zod';
import { connectors } from '../../src/connectors/registry.ts';
import { present } from '../../src/core/index.ts';
import { parseBlocks, readPage } from '../../src/manual/index.ts';
import { projectRoot, startProcess } from '../helpers/processes.ts';
import { CONNECTOR_PAGES, codeSpans, hasWrittenUrls } from './pages.ts';

/** Prints what the SQL reader accepts, by the heading under which the reference must list it. */
const ACCEPTED_SQL = `import json
from rainstorm.sql.compile import csv_options, references
from rainstorm.sql.duckdb.functions import TABLE_FUNCTIONS
from rainstorm.sql.script import copies, window_calls

window_arguments = {'source', 'column'}
for required, optional in window_calls._PARAMETERS.values():
    window_arguments |= {*required, optional}
options = {
    'COPY': copies._KINDS,
    'source()': csv_options._SOURCE_OPTIONS,
    'csv()': csv_options.CSV_OPTIONS,
    'lines()': csv_options._LINES_OPTIONS,
    'timed()': references._TIMED_ARGUMENTS,
    'Window tables': window_arguments,
}
print(json.dumps({
    'options': {heading: sorted(names) for heading, names in options.items()},
    'functions': [*TABLE_FUNCTIONS, *window_calls._PARAMETERS, 'source', 'csv', 'lines', 'timed', 'late', 'lookup'],
}))`;

/** The code spans in the first column of the first table after a heading of the SQL reference. */
function listedUnder(heading: string): string[] {
  const blocks = parseBlocks(readPage('sql-reference'));
  const start = blocks.findIndex((block) => block.kind === 'heading' && block.text === heading);
  const table = blocks.slice(start).find((block) => block.kind === 'table');
  return present(table, `${heading} has a table`).rows.flatMap(([first]) => codeSpans(first));
}

interface Schema {
  readonly properties?: Record<string, Schema>;
  readonly anyOf?: readonly Schema[];
}

/** The options as a URL spells them, such as `sasl.user`. Every secret has `env` and `file`. */
function optionNames(schema: Schema, prefix = ''): string[] {
  const names: string[] = [];
  for (const form of schema.anyOf ?? [schema]) {
    for (const [name, value] of Object.entries(form.properties ?? {})) {
      if (name === 'env' || name === 'file') continue;
      const nested = optionNames(value, `${prefix}${name}.`);
      names.push(...(nested.length > 0 ? nested : [`${prefix}${name}`]));
    }
  }
  return names;
}

test('the SQL reference lists every table function, and exactly the options that exist', async (t) => {
  const cwd = join(projectRoot, 'operators');
  const ended = await startProcess(t, ['python3', '-B', '-c', ACCEPTED_SQL], { cwd }).ended;
  t.is(ended.code, 0, ended.stderr);
  const accepted: { options: Record<string, string[]>; functions: string[] } = JSON.parse(
    ended.stdout,
  );
  for (const [heading, names] of Object.entries(accepted.options)) {
    t.deepEqual(listedUnder(heading).sort(), names, heading);
  }
  const listed = listedUnder('Sources').map((span) => span.split('(')[0]);
  t.deepEqual(
    accepted.functions.filter((name) => !listed.includes(name)),
    [],
  );
});

test('the page of each connector names all of its options', (t) => {
  const missing: string[] = [];
  const all: string[] = [];
  for (const { kind, source, sink } of connectors.filter(hasWrittenUrls)) {
    const spans = CONNECTOR_PAGES[kind].map(readPage).flatMap(codeSpans);
    const named = new Set(spans.map((span) => span.replace(/^\?|=.*/g, '')));
    for (const { options } of [source, sink].filter((side) => side !== undefined)) {
      const schema = z.toJSONSchema(options, { io: 'input', unrepresentable: 'any' });
      const names = optionNames(schema as Schema);
      all.push(...names);
      missing.push(...names.filter((name) => !named.has(name)).map((name) => `${kind}: ${name}`));
    }
  }
  t.true(all.includes('tls.ca') && all.includes('roll.size') && all.includes('sslmode'));
  t.deepEqual(missing, []);
});
