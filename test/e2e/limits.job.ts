/** A job that exceeds a limit fails at once, for its real cause, and the next run of it works. */
import test from 'ava';
import { SingleVoterLog } from '../../src/control/index.ts';
import { silentLog, systemClock } from '../../src/core/index.ts';
import { nodeDisk } from '../../src/storage/index.ts';
import { oneLine } from '../helpers/one-line.ts';
import { Place, range } from './helpers/place.ts';

const script = (options = '', body = 'pass'): string => `import rainstorm
rows = rainstorm.csv(${options})
@rows.aggregate
def n(row, n=0):
    ${body}
    return n + 1
rows.run()
`;
const SMALL = 'a,b\n1,2\n';
const RUN = ['run', 'count.py', 'in.csv'];

function table(columns: number, nameLength = 0): string {
  const names = range(0, columns).map((i) => `c${i}`.padEnd(nameLength, 'x'));
  return `${names}\n${range(0, columns)}\n`;
}

const refused: readonly (readonly [title: string, options: string, csv: string, RegExp])[] = [
  [
    'too many columns',
    '',
    table(20_000),
    /in\.csv: it has too many columns \(the limit is 16384\)/,
  ],
  ['column names of megabytes', '', table(2000, 1000), /column names.* KiB \(the limit is/],
  ['too many skipped lines', 'skip=5000', SMALL, /for in\.csv, skip must be .*got .*5000/],
  ['an unknown encoding', "encoding='cp437'", SMALL, /encoding must be .*got 'cp437'/],
  [
    'an unclosed quote in the header',
    '',
    'a,"b\n1,2\n',
    /quote in line 1 of in\.csv is never closed/,
  ],
  [
    'an unclosed quote in a long file',
    '',
    `a,b\n1,"x\n${'2,y\n'.repeat(5e6)}`,
    /quote in record in\.csv:0 is never closed/,
  ],
];

for (const [title, options, csv, says] of refused) {
  test.serial(`the next run works after ${title}`, async (t) => {
    const place = new Place(t);
    place.write('count.py', script(options));
    place.write('in.csv', csv);
    const failed = await place.run(RUN);
    t.not(failed.code, 0);
    t.regex(oneLine(failed.stderr), says);
    place.write('count.py', script());
    place.write('in.csv', SMALL);
    t.like(await place.run(RUN), { code: 0, stdout: '{"n": 1}\n' });
  });
}

test.serial(
  'a long header, long repeated names and a long counter name are accepted',
  async (t) => {
    const place = new Place(t);
    place.write(
      'count.py',
      script('', "rainstorm.count('x' * 300); assert len(row) == len(set(row.keys())) == 402"),
    );
    const name = 'n'.repeat(2000);
    const [header, row] = table(400, 1000).split('\n');
    place.write('in.csv', `${header},${name},${name}\n${row},1,2\n`);
    t.like(await place.run(RUN), { code: 0, stdout: '{"n": 1}\n' });
    t.is((await place.list<unknown[]>('jobs')).length, 1, 'the data directory is still readable');
  },
);

test.serial(
  'an unreadable job that an earlier release stored does not block its name',
  async (t) => {
    const place = new Place(t);
    place.write('count.py', script());
    place.write('in.csv', SMALL);
    t.is((await place.run(RUN)).code, 0);
    const dir = place.path('.rainstorm/control');
    const control = await SingleVoterLog.open({
      disk: nodeDisk,
      dir,
      sync: 'group',
      clock: systemClock,
      log: silentLog,
    });
    const [{ name, spec, fingerprint }] = control.state.jobs.values();
    const sources = [{ file: 'in.csv', format: 'csv', header: range(0, 20_000).map(String) }];
    const job = { job: 'wide', name, fingerprint, spec: { ...spec, sources } };
    t.like(
      await control.propose({
        kind: 'job-submit',
        term: control.term,
        at: systemClock.wall(),
        ...job,
      }),
      { ok: true },
    );
    await control.close();
    t.like(await place.run(RUN), { code: 0, stdout: '{"n": 1}\n' });
  },
);
