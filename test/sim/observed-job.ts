/** A job on the simulated site whose health is read as it runs, beside the facts. All times are simulated. */
import { between, present, type Random, seededRandom, silentLog } from '../../src/core/index.ts';
import { healthOf, type JobHealth, NO_LOSSES } from '../../src/health/index.ts';
import type { JobSpec } from '../../src/job/index.ts';
import type { JobView, Leader } from '../../src/leader/index.ts';
import { JOB, jobOf } from './worker-jobs.ts';
import type { OpenProgram } from './worker-operators.ts';
import { Site } from './worker-site.ts';

const READING_MS = 200;
const STOPPED_MS = 7000;

interface Reading {
  readonly at: number;
  readonly view: JobView;
  readonly health: JobHealth;
  /** For how long a node with a task of the job has been dead or stopped. */
  readonly downMs: number;
}

interface Fate {
  readonly writtenAt: number;
  /** When the last stage answered it for the last time. */
  doneAt: number;
}

/** A job of two stages with one task each, on three nodes. Its last stage fails on the record `bad`. */
export class ObservedJob {
  readonly site: Site;
  readonly readings: Reading[] = [];
  readonly fates = new Map<string, Fate>();
  /** Null until it is submitted. */
  spec: JobSpec | null = null;
  readonly #downSince = new Map<string, number>();
  #written = 0;

  /** @param costsMs what a record costs in each stage */
  constructor(seed: number, costsMs: readonly [number, number]) {
    const first: OpenProgram = () => ({ recordMs: costsMs[0], answer: (input) => [input] });
    const last: OpenProgram = () => ({
      recordMs: costsMs[1],
      answer: (input) => {
        present(this.fates.get(input.value), 'it was written').doneAt = this.site.time.now;
        return input.value === 'bad' ? null : [input];
      },
    });
    const program = (name: string): OpenProgram => (name === 'pass' ? first : last);
    this.site = new Site({ seed, nodes: 3, program, log: () => silentLog });
  }

  async submit({ follow, records }: { follow: boolean; records: number }): Promise<void> {
    const wish = { stages: ['pass', 'mark'], lines: [0], rate: 0, follow, exactlyOnce: true };
    const { spec } = jobOf(seededRandom(1), wish).plan;
    await this.site.time.run(500);
    const { files } = present(this.site.server, 'the site is up');
    await this.#settled(files.create('s0'));
    await this.write(records);
    this.spec = { ...spec, stages: spec.stages.map((stage) => ({ ...stage, tasks: 1 })) };
    await this.#settled(this.leader.submit(this.spec, { id: JOB }));
  }

  get leader(): Leader {
    return present(this.site.server?.leadership.leader, 'the server leads');
  }

  get wall(): number {
    return present(this.site.server, 'the site is up').process.clock.wall();
  }

  async feed({
    bursts,
    size,
    everyMs,
  }: Record<'bursts' | 'size' | 'everyMs', number>): Promise<void> {
    for (let burst = 0; burst < bursts; burst++) {
      await this.write(size);
      await this.watch(everyMs);
    }
  }

  /** Appends so many records, or this one. */
  async write(what: number | string): Promise<void> {
    const number = (): string => String(this.#written++).padStart(6, '0');
    const values = typeof what === 'string' ? [what] : Array.from({ length: what }, number);
    if (values.length === 0) return;
    const { files } = present(this.site.server, 'the site is up');
    const writtenAt = this.site.time.now;
    for (const value of values) this.fates.set(value, { writtenAt, doneAt: Infinity });
    await this.#settled(files.append('s0', Buffer.from(`${values.join('\n')}\n`)));
  }

  async watch(ms: number): Promise<void> {
    const { site } = this;
    for (const end = site.time.now + ms; site.time.now < end;) {
      await site.time.run(READING_MS);
      const leader = site.server?.leadership.leader;
      const view = leader?.job(JOB);
      if (!view) continue;
      // The files never show a dead letter here, so the counts alone must prevent a false "yes".
      const health = healthOf(view, NO_LOSSES);
      this.readings.push({ at: site.time.now, view, health, downMs: this.#downMs() });
    }
  }

  /** The age of the oldest record that was unprocessed at `at`; 0 if there was none. */
  trueLagAt(at: number): number {
    const waiting = [...this.fates.values()].filter(({ doneAt }) => doneAt > at);
    return Math.max(0, ...waiting.map(({ writtenAt }) => at - writtenAt));
  }

  strike(random: Random): void {
    const { site } = this;
    const nodes = [...site.nodes.values()];
    const node = nodes[between(random, 0, nodes.length)];
    const kind = between(random, 0, 3);
    if (kind === 0) site.killNode(node.address);
    else if (kind === 1) site.changeLeader().catch((error: unknown) => site.time.broken(error));
    else {
      // The failure detector does not notice this one.
      node.process.stop();
      site.time.events.plan(STOPPED_MS, () => node.process.resume());
    }
  }

  #downMs(): number {
    const { server, nodes, time } = this.site;
    const running = [...nodes.values()].filter(({ process }) => process.running);
    const tasks = [...(server?.control.state.jobs.get(JOB)?.tasks.values() ?? [])];
    const down = tasks
      .map(({ node }) => node)
      .filter((id) => !running.some((node) => node.id === id));
    for (const id of this.#downSince.keys()) if (!down.includes(id)) this.#downSince.delete(id);
    return Math.max(0, ...down.map((id) => time.now - this.#downSince.getOrInsert(id, time.now)));
  }

  async #settled(work: Promise<unknown>): Promise<void> {
    let isOver = false;
    void Promise.allSettled([work]).then(() => {
      isOver = true;
    });
    await this.site.time.until(() => isOver, 60_000);
    await work;
  }
}
