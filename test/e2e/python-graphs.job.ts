/** Python files that name their own sources and sinks, from the command line and from job files. */
import { appendFileSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { type JobView, queuedFor } from '../../src/leader/index.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { Place } from './helpers/place.ts';

const ENRICH = `import rainstorm
orders = rainstorm.csv('orders.csv')
customers = rainstorm.csv('customers.csv')
large = orders.branch()

@large.filter
def is_large(order):
    return int(order.price) >= 100

@orders.join(customers, key='customer', other_key='id')
def located(order, customer):
    return {'country': customer.country, 'price': int(order.price)}

@orders.aggregate(key='country')
def revenue(order, total=0):
    return total + order['price']

large.to('large.csv')
orders.to('revenue.jsonl')
rainstorm.run()
`;

function shop(t: ExecutionContext, script = ENRICH): Place {
  const place = new Place(t);
  place.write('enrich.py', script);
  place.write('orders.csv', 'customer,price\na,5\nb,100\na,200\nc,7\n');
  place.write('customers.csv', 'id;country\na;FR\nb;DE\nc;DE\n');
  return place;
}

function revenue(place: Place): string[] {
  const rows = place.lines('revenue.jsonl').map((line) => JSON.parse(line));
  return rows.map(({ country, revenue }) => `${country} ${revenue}`).sort();
}

test.serial(
  'a file with its own paths reads no stdin, prints nothing and replaces its outputs',
  async (t) => {
    const place = shop(t);
    const { code, stdout, stderr } = await place.soon(place.start(['run', 'enrich.py']));
    t.deepEqual([code, stdout], [0, ''], stderr);
    t.regex(stderr, /records in +7\n +records out +4\n/);
    t.deepEqual(place.lines('large.csv'), ['customer,price', 'b,100', 'a,200']);
    t.deepEqual(revenue(place), ['DE 107', 'FR 205']);

    place.write('new.csv', 'country,id\nIT,a\nIT,b\nES,c\n');
    const words = ['enrich.py', '--source', 'customers=new.csv', '--tasks', '2'];
    const said = await place.done(t, ['run', ...words]);
    t.regex(said, /records in +7\n +records out +4\n/);
    t.deepEqual(revenue(place), ['ES 7', 'IT 305']);
    const [{ stages }] = await place.list<JobView[]>('jobs');
    t.deepEqual(
      stages.filter(({ stage }) => stage > 0 && queuedFor(stages, stage) > 0),
      [],
    );
    const { stdout: plan } = await place.run(['plan', ...words]);
    t.regex(plan, /source customers: new.csv/);
    t.regex(
      plan,
      /stage enrich: aggregate.*\n.*\n +steps +located\n +tasks +2\n.*\n +boundary +.*located/,
    );

    appendFileSync(place.path('large.csv'), 'edited,1\n');
    const edited = await place.run(['run', 'enrich.py']);
    t.regex(
      oneLine(edited.stderr),
      /large.csv already exists; choose another one, or replace it with --overwrite/,
    );
  },
);

test.serial(
  'the files that a script names are checked like those of the command line',
  async (t) => {
    const refusal = async (script: string, ...words: string[]): Promise<string> => {
      const place = shop(t, script);
      const { code, stderr } = await place.run(['run', 'enrich.py', ...words]);
      t.is(code, 2, stderr);
      t.deepEqual(place.files(), ['customers.csv', 'enrich.py', 'orders.csv']);
      return oneLine(stderr);
    };
    t.regex(await refusal(ENRICH, 'orders.csv'), /nothing reads orders.csv/);
    t.regex(await refusal(ENRICH, '--to', 'x.jsonl'), /nothing is written to x.jsonl/);
    t.regex(await refusal(ENRICH, '--source', 'customers=no.csv'), /no.csv does not exist/);
    t.regex(await refusal(ENRICH.replace('large.csv', './customers.csv')), /customers.csv/);
    t.regex(
      await refusal(ENRICH.replace('large.csv', 'sub/../revenue.jsonl')),
      /same file|twice|already/,
    );
  },
);

test.serial(
  'a followed graph is scaled by its written name, and resumes only with the same files',
  async (t) => {
    const script = ENRICH.replace("'orders.csv'", "'orders.csv', follow=True").replace(
      "key='country'",
      "key='country', emit='each'",
    );
    const place = shop(t, script);
    place.write(
      'job.yaml',
      'stages: [{ name: shop, type: transform, run: enrich.py, tasksMax: 2 }]',
    );
    const first = place.start(['run', 'job.yaml']);
    await place.untilLines(4, 'revenue.jsonl');
    const { stages } = await place.list<JobView>('scale', 'job', 'shop', '2');
    const keyed = stages.filter(({ part }) => part?.mode === 'keyed');
    t.deepEqual(
      keyed.map(({ sharing }) => sharing),
      [2, 2],
    );
    const alone = await place.list<JobView>('scale', 'job', keyed[1].name, '1');
    t.deepEqual(
      keyed.map(({ stage }) => alone.stages[stage].sharing),
      [2, 1],
    );
    first.interrupt();
    t.like(await first.ended, { code: 0 });

    place.write('enrich.py', script.replace('large.csv', 'other.csv'));
    t.regex(
      oneLine((await place.run(['run', 'job.yaml'])).stderr),
      /cannot resume .*large.csv.*other.csv/,
    );
    place.write('enrich.py', script);
    appendFileSync(place.path('orders.csv'), 'a,1000\n');
    const second = place.start(['run', 'job.yaml']);
    await place.untilLines(5, 'revenue.jsonl');
    second.interrupt();
    t.regex((await second.ended).stderr, /resumed at orders.csv/);
    t.deepEqual(revenue(place), ['DE 100', 'DE 107', 'FR 1205', 'FR 205', 'FR 5']);
  },
);

const TIMED = `import rainstorm
events = rainstorm.jsonl().timed('at', late='1s')
# late

@events.transform
def inverse(event):
    return 1 / event['n']

events.run()
`;

function events(...rows: [second: number, n: number][]): string {
  return rows.map(([second, n]) => `{"at":"2026-03-01T10:00:${second}Z","n":${n}}\n`).join('');
}

test.serial(
  '--strict fails a run with late or failed records, unless the file consumes the late ones',
  async (t) => {
    const place = new Place(t);
    const words = ['run', 'timed.py', 'in.jsonl', '--to', 'out.txt', '--strict'];
    place.write('timed.py', TIMED.replace('# late', "events.branch().to('all.jsonl.gz')"));
    place.write('in.jsonl', events([30, 1], [10, 2], [40, 0]));
    const { code, stderr } = await place.run(words);
    t.is(code, 1);
    t.regex(oneLine(stderr), /strict, and 1 record arrived too late for .*, and 1 record failed/);
    t.regex(stderr, /out\.txt \(1 record\)/);
    t.regex(stderr, /all\.jsonl\.gz \(not written\)/);

    place.write('timed.py', TIMED.replace('# late', "events.late().to('late.jsonl')"));
    place.write('in.jsonl', events([30, 1], [10, 2], [40, 4]));
    await place.done(t, words);
    t.deepEqual([place.lines(), place.lines('late.jsonl').length], [['1.0', '0.25'], 1]);
  },
);

test.serial(
  '--follow keeps reading, and the job names the file that holds its watermark back',
  async (t) => {
    const place = new Place(t);
    place.write('timed.py', TIMED);
    place.write('fast.jsonl', events([10, 1], [50, 2]));
    place.write('slow.jsonl', events([20, 4]));
    const running = place.start([
      'run',
      'timed.py',
      'fast.jsonl',
      'slow.jsonl',
      '--follow',
      '--to',
      'out.txt',
    ]);
    const heldAt = (time: string, file: string): Promise<unknown> =>
      until(
        async () => {
          const [{ watermark }] = await place.list<JobView[]>('jobs');
          return (
            watermark?.at === Date.parse(`2026-03-01T10:00:${time}Z`) && watermark.heldBy === file
          );
        },
        { what: `${file} to hold the watermark back` },
      );
    await place.untilLines(1);
    await heldAt('19', 'slow.jsonl');
    appendFileSync(place.path('slow.jsonl'), events([59, 5]));
    await heldAt('49', 'fast.jsonl');
    await place.done(t, ['stop', 'timed']);
    t.regex((await running.ended).stderr, /records in +4\n +records out +4\n/);
    t.deepEqual(place.lines(), ['1.0', '0.25', '0.5', '0.2']);
  },
);

test.serial('a query over a single file shows its watermark and its late rows', async (t) => {
  const place = new Place(t);
  place.write('in.jsonl', events([30, 1], [10, 2]));
  const query = "FROM timed('in.jsonl', 'at', late := '1s')";
  const running = place.start(['sql', query, '--follow', '--name', 'q', '--to', 'out.txt']);
  await place.untilLines(1);
  const shown = async (): Promise<JobView | undefined> =>
    (await place.list<JobView[]>('jobs')).find(({ late }) => late === 1);
  const job = await until(shown, { what: 'the late row' });
  await place.done(t, ['stop', 'q']);
  await running.ended;
  t.like(job.watermark, { at: Date.parse('2026-03-01T10:00:29Z'), heldBy: 'in.jsonl' });
});

test.serial('keep: last has one line for a running session', async (t) => {
  const place = new Place(t);
  place.write(
    'sessions.py',
    `import rainstorm
events = rainstorm.jsonl()

@events.aggregate(key='n', time='at', gap='15s', emit='each')
def clicks(event, count=0):
    return count + 1

events.run()
`,
  );
  place.write('in.txt', events([10, 1], [20, 1], [30, 1], [59, 1]));
  const stages = [{ name: 'sessions', type: 'aggregate', run: 'sessions.py' }];
  await place.done(
    t,
    place.job({
      sources: ['in.txt'],
      stages,
      sink: { file: 'out.txt', format: 'value', keep: 'last' },
    }),
  );
  t.deepEqual(
    place.lines().map((line) => JSON.parse(line).clicks),
    [3, 1],
  );
});
