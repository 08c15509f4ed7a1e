import test from 'ava';
import { silentLog } from '../../../src/core/index.ts';
import { LeaderWatch } from '../../../src/node/cluster/leader-watch.ts';
import { ManualClock } from '../../transport/helpers/manual-clock.ts';

test('each time without a leader is told once, an election and a node that waits to join are not', (t) => {
  const lines: string[] = [];
  const clock = new ManualClock();
  const watch = new LeaderWatch(clock, { ...silentLog, warn: (line) => lines.push(line) });
  const passes = (
    ms: number,
    leader: string | null,
    voters: readonly string[],
    knowsOthers = false,
  ): number => {
    for (let passed = 0; passed < ms; passed += 250) {
      clock.advance(250);
      watch.look({ leader, voters }, knowsOthers);
    }
    return lines.length;
  };
  t.is(passes(60_000, null, []), 0);
  t.is(passes(4000, null, ['a:1', 'b:1']), 0);
  t.is(passes(1000, 'a:1', ['a:1', 'b:1']), 0);
  t.is(passes(60_000, null, ['a:1', 'b:1']), 1);
  t.regex(lines[0], /^the cluster has had no leader for 5 s; .*\(a:1, b:1\)/);
  passes(1000, 'b:1', ['a:1', 'b:1']);
  t.is(passes(60_000, null, ['a:1', 'b:1']), 2);
  passes(1000, 'b:1', ['a:1', 'b:1']);
  t.is(passes(60_000, null, [], true), 3);
  t.regex(lines[2], /start one of its nodes without --join/);
});
