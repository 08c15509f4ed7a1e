/**
 * How many bytes a job with two Python parts writes to its logs, compared with its input.
 *
 *   node bench/log-volume.ts [--small]
 *
 * The job filters 300,000 orders and keeps a running total for each of 5,000 customers, with `--tasks 2` and
 * `keep='last'`. A log counts with everything that was appended to it, including what was trimmed since. The state
 * changes grow with the number of commits, so they vary from run to run. Not measured: replication.
 * RAINSTORM_PROGRAM names another executable to measure.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { assert, between, seededRandom } from '../src/core/index.ts';
import { benchOptions, machineLine, print, printTable } from './harness.ts';

const { small } = benchOptions([]);
const [ORDERS, CUSTOMERS] = small ? [3000, 50] : [300_000, 5000];
const JOB = `import rainstorm

orders = rainstorm.csv('orders.csv')

@orders.filter
def paid(order):
    return order.status == 'paid'

@orders.aggregate(key='customer', emit='each')
def total(order, total=0):
    return total + float(order.amount)

orders.to('totals.jsonl', keep='last')
rainstorm.run()
`;
/** The first match names the log of a file. */
const LOGS: readonly (readonly [string, RegExp])[] = [
  ['between the parts', /\/wal\/1-/],
  ['results and state changes', /\/wal\/2-/],
  ['output log', /\/output$/],
  ['other files', /./],
];

const { RAINSTORM_PROGRAM: other } = process.env;
const [program, ...start] = other
  ? [other]
  : [process.execPath, join(import.meta.dirname, '../src/main.ts')];
const folder = mkdtempSync(join(tmpdir(), 'rainstorm-log-volume-'));

print(machineLine());
try {
  const { text, totals } = orders();
  writeFileSync(join(folder, 'orders.csv'), text);
  writeFileSync(join(folder, 'job.py'), JOB);
  rainstorm('run', 'job.py', '--tasks', '2', '--quiet');
  checkResults(totals);
  const files: { name: string; length: number }[] = JSON.parse(
    rainstorm('fs', 'ls', 'jobs/', '--json'),
  );
  const sizes = LOGS.map(() => 0);
  for (const { name, length } of files)
    sizes[LOGS.findIndex(([, log]) => log.test(name))] += length;
  const row = (name: string, bytes: number): string[] => {
    return [name, (bytes / 1e6).toFixed(1), (bytes / text.length).toFixed(2)];
  };
  const all = sizes.reduce((sum, bytes) => sum + bytes);
  printTable(
    ['', 'MB', 'times the input'],
    [
      row('input', text.length),
      ...LOGS.map(([name], i) => row(name, sizes[i])),
      row('all logs', all),
    ],
  );
} finally {
  rmSync(folder, { recursive: true, force: true });
}

function rainstorm(...words: readonly string[]): string {
  return execFileSync(program, [...start, ...words], {
    cwd: folder,
    encoding: 'utf8',
    stdio: 'pipe',
  });
}

/** Three of four orders are paid. */
function orders(): { text: string; totals: Map<string, number> } {
  const random = seededRandom(1);
  const totals = new Map<string, number>();
  const rows = Array.from({ length: ORDERS }, (_, id) => {
    const customer = `c-${between(random, 0, CUSTOMERS)}`;
    const amount = between(random, 100, 50_000) / 100;
    const isPaid = between(random, 0, 4) > 0;
    if (isPaid) totals.set(customer, (totals.get(customer) ?? 0) + amount);
    return `${id},${customer},${amount.toFixed(2)},${isPaid ? 'paid' : 'open'}\n`;
  });
  return { text: `id,customer,amount,status\n${rows.join('')}`, totals };
}

function checkResults(totals: ReadonlyMap<string, number>): void {
  const lines = readFileSync(join(folder, 'totals.jsonl'), 'utf8').trimEnd().split('\n');
  const results: { customer: string; total: number }[] = lines.map((line) => JSON.parse(line));
  const areRight = results.every(({ customer, total }) => totals.get(customer) === total);
  assert(areRight && results.length === totals.size, 'each customer has the right total');
}
