/** A node keeps no ended task in memory. `npm run soak -- operations` measures all of its memory over time. */
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { queryObjects } from 'node:v8';
import test from 'ava';
import { Inbox } from '../../src/worker/channels/inbox.ts';
import { OutboundChannel } from '../../src/worker/channels/outbound-channel.ts';
import { command } from '../cli/helpers.ts';
import { until } from '../helpers/poll.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { startClicks } from '../page/windowed-job.ts';

/** Every task refers to one of these, and they hold its records. Counting collects the garbage first. */
function liveChannelEnds(): number {
  return queryObjects(Inbox) + queryObjects(OutboundChannel);
}

test('a node frees the tasks of a job that was updated and then stopped', async (t) => {
  const cwd = tmpDir(t);
  const { service, address } = await startClicks(t, cwd);
  await service.append('in.txt', Buffer.from('ann 1\n'));
  const hasState = async () => (await service.tasks('clicks'))[1].counts.stateKeys === 1;
  await until(hasState, { what: 'the first key' });
  t.true(liveChannelEnds() > 0);
  appendFileSync(join(cwd, 'clicks.py'), '# edited\n');
  for (const verb of ['update', 'stop']) {
    const { code, stderr } = await command(cwd, [verb, 'clicks', '--cluster', address]);
    t.is(code, 0, stderr);
  }
  await until(() => liveChannelEnds() === 0, { what: 'the tasks to be freed' });
});
