/** Source and sink functions of a Python file, with the example of the manual under kills. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import test from 'ava';
import { Place, range } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { projectRoot, rainstorm } from '../../helpers/processes.ts';
import { problemsOf, stepsOf } from '../../manual/examples.ts';

const COUNT = 3000;
const run = ['run', 'job.py', '--quiet'];

/** Each marker file makes one process kill itself, or the engine, once. */
const SCRIPT = `import os, signal, sqlite3, rainstorm

def die_once(marker, pid):
    if not os.path.exists(marker):
        open(marker, 'w').close()
        os.kill(pid, signal.SIGKILL)

def numbers(position=0):
    for n in range(position, ${COUNT}):
        if n % 500 == 499:
            yield None
        if n == 1200:
            die_once('source', os.getpid())
        if n == 2200 and not os.path.exists('outage'):
            open('outage', 'w').close()
            raise ConnectionResetError('gone')
        yield {'n': n}, n + 1

db = sqlite3.connect('out.db', timeout=60)

def store(records, number):
    with db:
        db.execute('create table if not exists batches (number integer primary key)')
        db.execute('create table if not exists squares (n, square)')
        if db.execute('insert or ignore into batches values (?)', [number]).rowcount:
            db.executemany('insert into squares values (:n, :square)', records)
    die_once('sink', os.getpid())
    if records[-1].n > 1500:
        die_once('engine', os.getppid())

stream = rainstorm.source(numbers, bounded=True)
stream.transform(lambda record: {**record, 'square': record['n'] ** 2})
stream.to(store)
rainstorm.run()
`;

function stored(place: Place): number[][] {
  const script = `import json, sqlite3
print(json.dumps(sqlite3.connect('out.db').execute('select * from squares').fetchall()))`;
  return JSON.parse(execFileSync('python3', ['-c', script], { cwd: place.dir }).toString());
}

test('every record is stored once although the generator, the sink and the engine are killed', async (t) => {
  const place = new Place(t);
  place.write('job.py', SCRIPT);
  const killed = await rainstorm(t, run, { cwd: place.dir });
  t.not(killed.code, 0, killed.stderr);
  const resumed = await rainstorm(t, run, { cwd: place.dir });
  t.is(resumed.code, 0, resumed.stderr);
  for (const marker of ['source', 'outage', 'sink', 'engine']) t.deepEqual(place.lines(marker), []);
  t.deepEqual(
    stored(place),
    range(0, COUNT).map((n) => [n, n * n]),
  );
});

test('an exception in a sink function fails the job, which resumes with the same batch', async (t) => {
  const place = new Place(t);
  const script = (last: string): string => `import rainstorm
def show(records, number):
    print(records, number, file=open('calls.txt', 'a'))
    ${last}
rainstorm.jsonl('in.jsonl').to(show)
rainstorm.run()
`;
  place.write('in.jsonl', '{"a": 1}\n');
  place.write('job.py', script('1 / 0'));
  const failed = await place.run(run);
  t.is(failed.code, 1);
  t.regex(
    oneLine(failed.stderr),
    /python:\/\/show: it raised ZeroDivisionError.*job\.py", line 4/s,
  );
  place.write('job.py', script('pass'));
  const resumed = await place.run(run);
  t.is(resumed.code, 0, resumed.stderr);
  const [first, ...others] = place.lines('calls.txt');
  t.regex(first, /^\[\{'a': 1\}\] \d+$/);
  t.deepEqual(others, [first]);
});

const TYPED = `import rainstorm
def show(records, number):
    for record in records:
        print(dict(record), file=open('typed.txt', 'a'))
def plain(records, number):
    for record in records:
        print(dict(record), file=open('plain.txt', 'a'))
rows = rainstorm.sql(
    "SELECT price, [price] AS prices, ts FROM 'in.csv'", types={'price': 'DECIMAL(20,2)', 'ts': 'TIMESTAMP_NS'}
)
rows.to(show, typed=True, every='1h')
rows.to(plain)
rainstorm.run()
`;
const TYPED_INPUT = 'price,ts\n123456789012345678.90,2026-03-01 10:00:00\n';
const EXACT = "Decimal('123456789012345678.90')";
const TYPED_ROW = `{'price': ${EXACT}, 'prices': [${EXACT}], 'ts': datetime.datetime(2026, 3, 1, 10, 0)}`;

test('a typed function gets exact values, and one that Python cannot hold is a dead letter', async (t) => {
  const place = new Place(t);
  place.write('job.py', TYPED);
  place.write('in.csv', `${TYPED_INPUT}1,2026-03-01 10:00:00.000000001\n`);
  const { code, stderr } = await place.run(run);
  t.is(code, 4, stderr);
  t.deepEqual(place.lines('typed.txt'), [TYPED_ROW]);
  t.regex(place.lines('plain.txt')[1], /'ts': '2026-03-01.10:00:00\.000000001'/);
  t.regex((await place.run(['dlq', 'ls', 'job'])).stdout, /Python cannot represent/);
});

test('a typed function gets the same values under plain Python', async (t) => {
  const place = new Place(t);
  place.write('job.py', TYPED);
  place.write('in.csv', TYPED_INPUT);
  const steps = stepsOf(`\`\`\`console\n$ cd '${place.dir}'; python3 job.py\n\`\`\`\n`);
  t.deepEqual(await problemsOf(t, steps, { PYTHONPATH: join(projectRoot, 'operators') }), []);
  t.deepEqual(place.lines('typed.txt'), [TYPED_ROW]);
});

const CONNECTOR_LIKE = `import os, rainstorm
from decimal import Decimal
from rainstorm.connectors import Records, RejectedRows, Unavailable

async def prices(position=0):
    if position == 0:
        yield Records([{'id': 1, 'price': Decimal('0.10')}], 1, in_transaction=True)
        if not os.path.exists('outage'):
            open('outage', 'w').close()
            raise Unavailable('the server is restarting')
    yield Records([{'id': 1, 'price': Decimal('0.20')}, {'id': 2, 'price': Decimal(9)}], 2)

def store(records, number):
    if refused := {index: 'it is too dear' for index, record in enumerate(records) if record.total > 1}:
        raise RejectedRows(refused)
    print(records, file=open('out.txt', 'a'))

types = {'id': 'int64', 'price': 'decimal(9,2)'}
source = rainstorm.source(prices, bounded=True, types=types, committed=lambda at: print(at, file=open('acks', 'a')))
rainstorm.sql('SELECT id, sum(price) AS total FROM source GROUP BY id', source=source).to(store, typed=True)
rainstorm.run()
`;

test('functions declare types, acknowledge, name their errors and reject records as connectors do', async (t) => {
  const place = new Place(t);
  place.write('job.py', CONNECTOR_LIKE);
  await place.doneWithLetters(t, run);
  t.deepEqual(place.lines(), ["[{'id': 1, 'total': Decimal('0.30')}]"]);
  t.is(place.lines('acks').at(-1), '2');
  t.regex((await place.run(['dlq', 'ls', 'job'])).stdout, /it is too dear/);
});

const SHARDS = `import rainstorm
from rainstorm.connectors import Records, SplitEnd

def shards(position=0):
    for split in 'ab':
        for minute in range(10):
            yield Records([{'at': 1_800_000_000 + 60 * minute}], 0, split)
        yield SplitEnd(split)

events = rainstorm.source(shards, splits=['a', 'b'])
events.aggregate({'n': rainstorm.agg.count()}, time='at', every='1min', late='1s')
events.transform(lambda window: window['n'])
events.to('out.txt')
rainstorm.run()
`;

test('each split of a function has its own watermark, also under plain Python', async (t) => {
  const place = new Place(t);
  place.write('job.py', SHARDS);
  await place.done(t, run);
  t.deepEqual(place.lines(), Array(10).fill('2'));
  place.write('plain.py', SHARDS.replace('out.txt', 'plain.txt'));
  const steps = stepsOf(`\`\`\`console\n$ cd '${place.dir}'; python3 plain.py\n\`\`\`\n`);
  t.deepEqual(await problemsOf(t, steps, { PYTHONPATH: join(projectRoot, 'operators') }), []);
  t.deepEqual(place.lines('plain.txt'), place.lines());
});

const TRANSFERS = `import os, rainstorm
from rainstorm.connectors import Records

def transfers(position=0):
    for n in range(position, 40):
        yield Records([{'amount': -5 if n % 2 else 5}], n + 1, in_transaction=n % 2 == 0)
        while n % 2 == 0 and not os.path.exists(f'committed-{n + 1}'):
            yield None

def store(records, number):
    print(sum(record.amount for record in records), len(records), file=open('out.txt', 'a'))

def committed(position):
    open(f'committed-{position}', 'w').close()

rainstorm.source(transfers, committed=committed).to(store)
rainstorm.run()
`;

test("a sink gets a function's transactions whole, although their halves are committed apart", async (t) => {
  const place = new Place(t);
  place.write('job.py', TRANSFERS);
  await place.done(t, run);
  const batches = place.lines().map((line) => line.split(' ').map(Number));
  t.deepEqual([...new Set(batches.map(([sum]) => sum))], [0]);
  t.is(
    batches.reduce((total, [, count]) => total + count, 0),
    40,
  );
});
