/** What the page tells of a night, from made-up lines. */
import test from 'ava';
import { describeEvents, ratesOf, stateChanges, turnsOf } from '../../src/page/night.ts';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

/** A job that reads `speed` tuples a second of ten bytes, while `arriving` come. */
function minutes(count: number, speed: number, arriving = speed, dead = 0) {
  return Array.from({ length: count }, (_, i) => {
    const read = i * 60 * speed;
    const unread = i * 600 * (arriving - speed);
    return {
      at: i * MINUTE,
      in: read,
      out: read,
      dead: i > 2 ? dead : 0,
      bytes: read * 10,
      unread,
    };
  });
}

test('a curve has the tuples a second of each part of the night, and gaps where nobody counted', (t) => {
  const lines = minutes(600, 50).filter(({ at }) => at < 2 * HOUR || at > 4 * HOUR);
  const rates = ratesOf(lines, 0);
  t.is(rates.length, 144);
  t.deepEqual([rates[0], rates[20], rates[30], rates[60], rates[143]], [50, 50, null, 50, null]);
});

test('the minute in which a job fell behind is told once, and so are its first dead letters', (t) => {
  t.deepEqual(turnsOf('parking', minutes(9, 50)), []);
  const late = turnsOf('parking', minutes(9, 50, 100, 37));
  t.deepEqual(
    late.map(({ at, text }) => [at / MINUTE, text]),
    [
      [3, 'parking: first failed records (37)'],
      [3, 'parking started falling behind'],
    ],
  );
});

test('what happened to many tasks within a minute is one line', (t) => {
  const lost = (at: number) =>
    ({ at, kind: 'task-lost', vm: 'a:1', text: 'parking/match[0] was lost' }) as const;
  const events = [
    { at: 1, kind: 'job-submitted', text: 'job parking (a1) was submitted' },
    { at: 2, kind: 'task-started', text: 'parking/match[0] started' },
    ...[HOUR - 1, HOUR + 1, HOUR + 2].map(lost),
    {
      at: HOUR + 3,
      kind: 'task-moved',
      text: '',
      move: { to: 'a:1', why: 'to even out the load' },
    },
    lost(2 * HOUR),
    { at: 3 * HOUR, kind: 'job-ended', text: 'job parking (a1) failed: no space\nand more' },
  ] as const;
  t.deepEqual(
    describeEvents(events, 'parking').map(({ text, isBad }) => `${isBad ? '! ' : ''}${text}`),
    [
      '3 tasks of parking were lost on a:1 and rescheduled',
      'One task of parking moved to a:1 to even out the load',
      'One task of parking was lost on a:1 and rescheduled',
    ],
  );
});

const LOG = [
  { at: 1, kind: 'job-submitted', text: 'job parking (a1) was submitted' },
  { at: 2, kind: 'job-started', text: 'job parking (a1) starts' },
  { at: 3, kind: 'job-ended', text: 'job parking (a1) failed: no space\nand more' },
  { at: 4, kind: 'job-started', text: 'job parking (a1) starts' },
  { at: 5, kind: 'job-suspended', text: 'job parking (a1) is suspended' },
  { at: 6, kind: 'job-submitted', text: 'job parking (a1) was submitted' },
  { at: 7, kind: 'job-started', text: 'job parking (a1) starts' },
  { at: 8, kind: 'job-ended', text: 'job parking (a1) finished' },
  { at: 9, kind: 'job-started', text: 'job parking (a1) is retrying 2 dead letters' },
] as const;

test('every change of state within a minute is an event of its own', (t) => {
  const view = { name: 'parking', state: 'running', reason: null, endedAt: null } as const;
  t.deepEqual(
    stateChanges(LOG, view, 10).map(({ at, text, isBad }) => `${at}${isBad ? '!' : ''} ${text}`),
    [
      '1 parking was submitted',
      '3! parking failed: no space',
      '4 parking was resumed',
      '5 parking was suspended',
      '6 parking was resumed',
      '8 parking finished',
      '9 parking is retrying 2 dead letters',
    ],
  );
});

test('a job whose process was killed is not shown as merely suspended', (t) => {
  const view = { name: 'parking', state: 'suspended', reason: null, endedAt: null } as const;
  const changes = stateChanges([{ at: 1, kind: 'job-interrupted', text: '' }], view, 10);
  t.deepEqual(changes, [
    { at: 1, text: 'parking was suspended after its process died', isBad: false },
  ]);
});

test('the newest event matches the state of the job, however far the log trails', (t) => {
  const expected = {
    running: /submitted|resumed|retrying/,
    suspended: /was suspended/,
    stopped: /was stopped/,
    finished: /finished/,
    failed: /failed/,
  } as const;
  for (let logged = 1; logged <= LOG.length; logged += 1) {
    for (const [state, pattern] of Object.entries(expected)) {
      const view = {
        name: 'parking',
        state: state as keyof typeof expected,
        reason: null,
        endedAt: null,
      };
      const texts = stateChanges(LOG.slice(0, logged), view, 10).map(({ text }) => text);
      t.regex(texts.at(-1) ?? '', pattern);
      t.not(texts.at(-1), texts.at(-2));
    }
  }
});
