/** The warnings for keys whose order `KeyOrder` could not keep, or waits for. */
import type { Disorder } from './key-order.ts';

const SHOWN_KEY_BYTES = 60;

export function orderWarning(url: string, disorder: Disorder): { topic: string; message: string } {
  return { topic: `${disorder.kind} keys of ${url}`, message: `${url}: ${explained(disorder)}` };
}

function explained(disorder: Disorder): string {
  const { queue, message } = disorder;
  const key = JSON.stringify(message.key?.subarray(0, SHOWN_KEY_BYTES).toString());
  const subject = `the message with the key ${key} at offset ${message.offset} of partition ${queue.index}`;
  switch (disorder.kind) {
    case 'outdated':
      return (
        `${subject} is no newer than one in partition ${disorder.other.index} that was read first, so an outdated value ` +
        "may have replaced the current one; other keys may be affected too. Check the producers' timestamps, and write these keys again"
      );
    case 'unchecked':
      return (
        `${subject} is older than many messages that were read first, so it may have replaced a newer value of its key ` +
        "from another partition. Check the producers' timestamps; if no key ever changes its partition, add keyOrder=false to the source"
      );
    case 'waiting':
      return (
        `the job waits for an open transaction in partition ${disorder.other.index}, which withholds an older version of ` +
        `${subject}; commit or abort that transaction`
      );
  }
}
