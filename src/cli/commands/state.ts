/**
 * `rainstorm state`: prints what a job stores for a Python step, or for a view of a query.
 *
 * The node sends JSON lines. Those of a Python step are printed as they are. Those of a view are
 * shown as tables, and have their members in this order:
 *
 *   {"view":"totals","operator":"...","store":"...","row":{"id":1},"copies":2}
 *
 * They are cut as text instead of being parsed, so that no large number is rounded.
 */
import { readStoredViews, type Service, type StoredView, ViewCosts } from '../../api/index.ts';
import { fault } from '../../core/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { humanBytes, humanCount, ResultTable, visible } from '../format/index.ts';
import { type Io, write } from '../io.ts';
import { printListing } from './print.ts';
import { ask, REACH_FLAGS } from './reach.ts';

const VIEW_LINE_START = Buffer.from('{"view":');
const ROW_MEMBER = ',"row":';
const COPIES_MEMBER = ',"copies":';
const NEWLINE = 0x0a;

async function state(line: CommandLine, io: Io): Promise<ExitCode> {
  const [, job, step, key] = line.words;
  if (line.flags.costs) return listCosts(line, io);
  if (step === undefined) return list(line, io);
  let hasPrinted = false;
  const print = async (service: Service): Promise<void> => {
    // `ask` calls this again after a lost connection, which would print the same rows twice.
    if (hasPrinted) {
      throw fault('STATE_UNAVAILABLE', {
        name: job,
        problem: 'the connection was lost, so the output is incomplete; try again',
      });
    }
    const tables = new StoreTables(io);
    const chunks = service.state({ job, step, ...(key !== undefined && { key }) });
    for await (const lines of wholeLines(chunks)) {
      hasPrinted = true;
      const isOfView = lines.subarray(0, VIEW_LINE_START.length).equals(VIEW_LINE_START);
      // A line with a note instead of a row is a remark about the view.
      const { view, note } = isOfView
        ? JSON.parse(lines.toString('utf8', 0, lines.indexOf(NEWLINE)))
        : {};
      if (note !== undefined) await write(io.stderr, `${visible(`${view} ${note}`)}\n`);
      else await write(io.stdout, isOfView && !line.flags.json ? tables.render(lines) : lines);
      if (io.closed.aborted) return;
    }
  };
  await ask(line, io, print);
  return 0;
}

async function* wholeLines(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  let rest = Buffer.alloc(0);
  for await (const chunk of chunks) {
    const bytes = Buffer.concat([rest, chunk]);
    const end = bytes.lastIndexOf(NEWLINE) + 1;
    rest = bytes.subarray(end);
    if (end > 0) yield bytes.subarray(0, end);
  }
}

/** Renders a table for each store. The `head` of a line, the text before its row, names the store. */
class StoreTables {
  readonly #io: Io;
  #current: { readonly head: string; readonly table: ResultTable } | null = null;

  constructor(io: Io) {
    this.#io = io;
  }

  render(bytes: Buffer): string {
    const lines = bytes.toString().split('\n').slice(0, -1);
    const stores = Map.groupBy(lines, (text) => text.slice(0, text.indexOf(ROW_MEMBER)));
    return [...stores].map(([head, own]) => this.#rows(head, own)).join('');
  }

  #rows(head: string, lines: readonly string[]): string {
    const { style } = this.#io.terminal('stdout');
    let title = '';
    if (this.#current?.head !== head) {
      const { view, operator, store } = JSON.parse(`${head}}`);
      const separator = this.#current === null ? '' : '\n';
      const name = visible(`${view}: ${operator}, ${store}`);
      title = `${separator}${name}\n`;
      this.#current = { head, table: new ResultTable(style, false) };
    }
    const rows = lines.map((text) => rowOf(text, head));
    return title + this.#current.table.render(rows);
  }
}

/** Cuts the row out of a line. A repeated or empty row gets the extra column `(copies)`. */
function rowOf(text: string, head: string): string {
  const rowEnd = text.lastIndexOf(COPIES_MEMBER);
  const row = text.slice(head.length + ROW_MEMBER.length, rowEnd);
  const copies = text.slice(rowEnd + COPIES_MEMBER.length, -1);
  if (row === '{}') return `{"(copies)":${copies}}`;
  if (copies === '1') return row;
  return `${row.slice(0, -1)},"(copies)":${copies}}`;
}

async function list(line: CommandLine, io: Io): Promise<ExitCode> {
  const rows = await ask(line, io, (service) => readStoredViews(service, { job: line.words[1] }));
  const total = (view: StoredView, what: 'rows' | 'bytes', shown: (sum: number) => string) => {
    const stores = view.operators.flatMap((each) => each.stores);
    return stores.length === 0 ? null : shown(stores.reduce((sum, each) => sum + each[what], 0));
  };
  await printListing(line, io, {
    rows,
    columns: [
      { title: 'name', cell: ({ name }) => name },
      { title: 'kind', cell: ({ kind }) => kind },
      { title: 'rows', align: 'right', cell: (view) => total(view, 'rows', humanCount) },
      { title: 'size', align: 'right', cell: (view) => total(view, 'bytes', humanBytes) },
      { title: 'stores', cell: storesText },
    ],
    none: 'the job has no query and no stateful Python step',
  });
  return 0;
}

async function listCosts(line: CommandLine, io: Io): Promise<ExitCode> {
  const [, job, wanted] = line.words;
  if (wanted !== undefined) {
    throw fault('STATE_UNAVAILABLE', {
      name: job,
      problem: `--costs lists all views; leave out ${wanted}`,
    });
  }
  const costs = await ask(line, io, (service) => new ViewCosts(job).read(service));
  await printListing(line, io, {
    rows: costs.map(({ name, kind, step, timeShare, seconds, rows }) => {
      return { name, kind, step, timeShare, seconds, rows };
    }),
    columns: [
      { title: 'name', cell: ({ name }) => name },
      { title: 'kind', cell: ({ kind }) => kind },
      {
        title: 'time',
        align: 'right',
        cell: ({ timeShare }) => (timeShare === null ? null : `${Math.round(100 * timeShare)}%`),
      },
      {
        title: 'rows',
        align: 'right',
        cell: ({ rows }) => (rows === null ? null : humanCount(rows)),
      },
    ],
    none: 'the job has no query',
  });
  return 0;
}

function storesText({ note, operators }: StoredView): string | null {
  if (note !== '') return `nothing: ${note}`;
  const stateful = operators.filter(({ stores }) => stores.length > 0);
  return stateful.map(({ name }) => name).join('; ') || null;
}

export const stateCommand: Command = {
  usage: 'state JOB [NAME [KEY]]',
  summary: 'print what a job stores for a SQL view or a Python step',
  help: `Without NAME, lists the job's views, outputs and stateful steps. For a view or an output, prints the
rows that its operators store, as tables or with --json as JSON lines. For a Python step, prints one
JSON line for each key, window or buffered record.

The state is read from the job's logs, so a running job is not disturbed. KEY is a string as it is,
or any other key as JSON, such as 42 or '["DE", 7]'. For a view, its first parts are enough.

With --costs, no stored row is read. The running job reports each table's, view's and output's share
of its recent query time, and the rows that it holds.`,
  flags: [...REACH_FLAGS, 'costs', 'json'],
  words: [1, 3],
  run: state,
};
