/** The web UI of jobs under load, in a browser. The load is simulated, so that it is the same on every machine. */
import type { ExecutionContext } from 'ava';
import { present, systemClock } from '../../src/core/index.ts';
import { jobLogName } from '../../src/job-manager/index.ts';
import type { Place } from '../../src/page/index.ts';
import { whyNoBrowser } from '../helpers/browser.ts';
import { testUnless } from '../helpers/skip.ts';
import { ObservedJob } from '../sim/observed-job.ts';
import { JOB } from '../sim/worker-jobs.ts';
import { answers, openLink, sees } from './open-page.ts';
import { servePlace } from './windowed-job.ts';

/** Serves what the leader of the simulated site says of `current()`. Nothing is cached, so a reload shows the present. */
async function serveSimulated(t: ExecutionContext, current: () => ObservedJob): Promise<string> {
  const leader = () => present(current().site.server?.leadership.leader, 'the server leads');
  const service = {
    jobs: async () => leader().jobs(),
    job: async () => leader().job(JOB),
    tasks: async () => leader().tasks(JOB),
    spec: async () => current().spec,
    list: async (name: string) => (name === jobLogName(JOB) ? [{ name, length: 0 }] : []),
    async *read(name: string) {
      const events = name === jobLogName(JOB) ? leader().job(JOB)?.events : [];
      for (const event of events ?? []) yield Buffer.from(`${JSON.stringify(event)}\n`);
    },
  };
  const place: Place = {
    ask: async (body) => body({ service, cluster: null, name: 'the simulator' }),
    revision: async () => null,
    diskFree: async () => null,
    close: () => undefined,
  };
  let requests = 0;
  const clock = { ...systemClock, now: () => 60_000 * requests++, wall: () => current().wall };
  return (await servePlace(t, place, { clock })).link;
}

testUnless(
  whyNoBrowser(),
  'the page shows the backlog, the bottleneck and steady advice',
  async (t) => {
    let job = new ObservedJob(1, [1, 100]);
    await job.submit({ follow: false, records: 930 });
    await job.watch(4000);
    const page = await openLink(t, await serveSimulated(t, () => job));
    await answers(page, 'Is it keeping up', /Yes\s*\d{3} records to process/);

    const [{ vm }] = job.leader.tasks(JOB).slice(-1);
    present(job.site.nodes.get(String(vm)), 'the last task has a node').process.stop();
    await job.watch(4000);
    await page.reload();
    await answers(page, 'Is it running', /Unknown\s*sim: \d tasks? \w+ not reporting/);
    await answers(page, 'Is it keeping up', /Unknown.*; \d{3} records to process/);

    job.site.killNode(String(vm));
    await job.watch(15_000);
    await page.reload();
    await sees(page, new RegExp(`lost on ${vm} and rescheduled`));
    t.is(await page.getByText('rescheduled').count(), 1, 'one death is one event');

    const feed = async (
      costsMs: [number, number],
      bursts: number,
      size: number,
      everyMs: number,
    ) => {
      const fed = new ObservedJob(1, costsMs);
      await fed.submit({ follow: true, records: 0 });
      await fed.feed({ bursts, size, everyMs });
      job = fed;
      await page.reload();
    };
    // The later stage is busy for 80% of the time, and for whole seconds at once.
    await feed([10, 8], 20, 150, 1000);
    for (let reading = 0; reading < 4; reading++) {
      await sees(page, /pass0 is the bottleneck/);
      await job.feed({ bursts: 1, size: 150, everyMs: 1000 });
      await page.reload();
    }

    await feed([0, 100], 8, 325, 5000);
    for (let reading = 0; reading < 4; reading++) {
      await sees(page, /mark1 is the bottleneck; it needs 7 tasks to keep up and has 1/);
      await job.watch(1200);
      await page.reload();
    }
    await answers(page, 'Is it keeping up', /No, sim is behind\s*\d+ s behind, lag increasing/);
    const [, seconds] = /(\d+) s behind/.exec(await page.locator('.answers').innerText()) ?? [];
    t.true(Number(seconds) * 1000 <= job.trueLagAt(job.site.time.now) + 1000);
  },
);
