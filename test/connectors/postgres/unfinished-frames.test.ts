/** Which replication frames wait for the source's next step. */
import { PassThrough } from 'node:stream';
import test from 'ava';
import { Inbox } from '../../../src/connectors/postgres/client/inbox.ts';
import { unfinishedFrames } from '../../../src/connectors/postgres/source/pgoutput.ts';

/** A frame for each tag: B begins, U updates, C commits, and k is a keepalive. */
function framesOf(tags: string): Buffer[] {
  return [...tags].map((tag) => Buffer.from(tag === 'k' ? tag : `${'w'.padEnd(25, '\0')}${tag}`));
}

test('only the short beginning of a transaction waits, and only behind a commit', (t) => {
  const expected = { BUC: 0, BUCk: 0, BU: 0, k: 0, BUCB: 1, UCkBU: 3, CBCBU: 2, BUCBUUUU: 0 };
  for (const [tags, count] of Object.entries(expected)) {
    t.is(unfinishedFrames(framesOf(tags), 5), count, tags);
  }
});

test('frames that were put back precede newer ones, and need none to be taken', async (t) => {
  const inbox = new Inbox<number>(new PassThrough());
  inbox.push(3, 1);
  inbox.putBack([1, 2]);
  t.deepEqual(await inbox.take(), [1, 2, 3]);
  inbox.putBack([3]);
  t.deepEqual(await inbox.take(), [3]);
});
