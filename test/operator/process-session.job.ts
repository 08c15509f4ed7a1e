import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import { silentLog, systemClock, systemRandom } from '../../src/core/index.ts';
import { lineProtocol } from '../../src/operator/lines/line-protocol.ts';
import { ProcessSession } from '../../src/operator/process-session.ts';
import { commandOf } from './support.ts';

const BATCH_BYTES = 512 * 1024;
const BATCHES = 20;

async function* batches(): AsyncGenerator<{ text: Uint8Array; count: number }> {
  for (let i = 0; i < BATCHES; i++) yield { text: Buffer.alloc(BATCH_BYTES), count: 2 };
}

test('a replay sends the next inputs while earlier ones are being answered, and no more than it may', async (t) => {
  const given: Buffer[] = [];
  const process = {
    write: (text: Buffer) => {
      given.push(text);
    },
    endInput: () => undefined,
    stderr: { mark: () => undefined },
    canWrite: true,
  };
  const options = {
    command: await commandOf('identity'),
    clock: systemClock,
    random: systemRandom,
  };
  const protocol = lineProtocol({ ...options, logger: silentLog }, 1);
  const session = new ProcessSession(process, protocol);
  const over = session.replay(
    batches(),
    () => true,
    () => undefined,
  );
  await setImmediate();
  const most = given.length;
  t.true(most > 2 && most < BATCHES, `${most} batches are under way`);
  const answer = Buffer.from('filter\n');
  session.protocol.push(answer);
  session.wake();
  await setImmediate();
  t.is(given.length, most, 'half a batch was answered');
  for (let answered = 1; answered < 2 * BATCHES; answered++) {
    session.protocol.push(answer);
    session.wake();
    await setImmediate();
    const whole = Math.floor((answered + 1) / 2);
    t.is(given.length, Math.min(BATCHES, most + whole));
  }
  await over;
  t.is(session.outstanding, 0);
});
