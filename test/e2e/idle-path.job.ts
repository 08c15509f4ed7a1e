/**
 * A tuple that meets idle stages waits for no timer. The clock of the node can be frozen: from then on
 * timers are set and never fire. Were anything on the way from the file to the output to wait for one, the
 * tuple would not arrive.
 */
import { appendFileSync, chmodSync } from 'node:fs';
import test from 'ava';
import { type Clock, systemClock, type Timer } from '../../src/core/index.ts';
import { parseJobFile } from '../../src/job/index.ts';
import { Node } from '../../src/node/index.ts';
import { until } from '../helpers/poll.ts';
import { scaled } from '../helpers/soak.ts';
import { Place, range, same } from './helpers/place.ts';

const TUPLES = 20;

class FreezableClock implements Clock {
  #isFrozen = false;
  /** Timers that would have fired by now. */
  readonly withheld = new Set<() => void>();

  now(): number {
    return systemClock.now();
  }

  wall(): number {
    return systemClock.wall();
  }

  timer(delayMs: number, fire: () => void): Timer {
    const timer = systemClock.timer(delayMs, () => {
      if (this.#isFrozen) this.withheld.add(fire);
      else fire();
    });
    return {
      cancel: () => {
        timer.cancel();
        this.withheld.delete(fire);
      },
    };
  }

  freeze(): void {
    this.#isFrozen = true;
  }

  /** What would have fired does so now. */
  thaw(): void {
    this.#isFrozen = false;
    for (const fire of this.withheld) {
      this.withheld.delete(fire);
      fire();
    }
  }
}

/**
 * A source that is not idle yet may leave a notification to its next poll, which the frozen clock
 * withholds. So the kernel's notification is repeated until the output has arrived.
 */
async function whileNotifying(path: string, output: Promise<string>): Promise<string> {
  let hasArrived = false;
  const arriving = output.finally(() => {
    hasArrived = true;
  });
  const notify = (): boolean => {
    chmodSync(path, 0o644);
    return hasArrived;
  };
  const [text] = await Promise.all([arriving, until(notify, { what: 'the output' })]);
  return text;
}

for (const transport of ['in-process', 'tcp'] as const) {
  for (const exactlyOnce of scaled([transport === 'in-process'], [true, false])) {
    const mode = `${transport}, exactlyOnce ${exactlyOnce}`;
    test.serial(`a single tuple passes three idle stages without any timer: ${mode}`, async (t) => {
      const place = new Place(t);
      const path = place.write('in.txt', 'first\n');
      place.job({
        sources: [{ file: 'in.txt', follow: true }],
        stages: [
          { ...same, name: 'one' },
          { name: 'two', type: 'aggregate', run: 'identity' },
          { ...same, name: 'three' },
        ],
        sink: { file: 'hydfs:out', format: 'value' },
        exactlyOnce,
      });
      const spec = parseJobFile(place.text('job.yaml'), 'job.yaml', place.dir);
      const clock = new FreezableClock();
      const node = await Node.open({ data: place.path('data'), clock, transport });
      const leaving = new AbortController();
      try {
        const { service } = node;
        const { job } = await service.submit({ spec, overwrite: false, restart: false });
        await service.fs.create('out', job); // as the last stage does
        const output = service.tail('out', 0, leaving.signal)[Symbol.asyncIterator]();
        const next = async (): Promise<string> =>
          Buffer.from((await output.next()).value ?? []).toString();
        t.is(await next(), 'first\n');
        clock.freeze();
        for (const i of range(0, TUPLES)) {
          appendFileSync(path, `tuple ${i}\n`);
          t.is(await whileNotifying(path, next()), `tuple ${i}\n`);
        }
        await until(() => clock.withheld.size > 0, { what: 'a timer that does not fire' });
        clock.thaw();
        leaving.abort();
        await service.stop(job, 'now');
      } finally {
        clock.thaw();
        leaving.abort();
        await node.close();
      }
    });
  }
}
