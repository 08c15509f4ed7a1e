/** What `rainstorm update` shows while the node checks an edit. */
import test from 'ava';
import type { Service } from '../../src/api/index.ts';
import { readCommandLine } from '../../src/cli/command-line.ts';
import { terminalOf } from '../../src/cli/format/index.ts';
import { type Change, sendUpdate } from '../../src/cli/send-update.ts';
import type { JobView } from '../../src/leader/index.ts';
import { FakeClock, FakeScreen } from './format/helpers/fake-screen.ts';

/** The lines of `screen` when the node has worked for a minute. */
async function shownMeanwhile(screen: FakeScreen): Promise<readonly string[]> {
  const clock = new FakeClock();
  const terminal = () => terminalOf(screen, { NO_COLOR: '1' });
  const io = { stderr: screen, clock, terminal };
  const change = { id: 'edit', file: null, line: readCommandLine(['update', 'shop']), io };
  let shown: readonly string[] = [];
  const service = {
    spec: async () => ({ name: 'shop', names: 'local' }),
    update: async () => {
      clock.advance(60_000);
      shown = screen.lines;
      return { job: 'j', revision: 2, notes: [] };
    },
  };
  const job = { job: 'j' } as JobView;
  await sendUpdate(service as Service, job, change as Change);
  return shown;
}

test('a terminal shows the elapsed time until an update is answered, and a log stays empty', async (t) => {
  const screen = new FakeScreen(true);
  t.regex((await shownMeanwhile(screen))[0], /^checking the edit of shop {2}1 min/);
  t.deepEqual(screen.lines, ['']);
  t.deepEqual(await shownMeanwhile(new FakeScreen(false)), ['']);
});
