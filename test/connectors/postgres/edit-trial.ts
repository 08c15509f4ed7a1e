/** Edits a running job again and again, and kills a process during each edit, while a reader polls its tables. */
import { ok } from 'node:assert';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { between, type Random, seededRandom } from '../../../src/core/index.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import type { Program } from '../../crash/program.ts';
import { until } from '../../helpers/poll.ts';
import { Dashboard, TEXTS } from './dashboard.ts';
import { repeat, start } from './killed-job.ts';
import type { PostgresServer } from './server.ts';

export interface EditTrial {
  readonly server: PostgresServer;
  /** Also the name of the job. */
  readonly schema: string;
  readonly program: Program;
  readonly folder: string;
  /** Without it, the job is local. */
  readonly cluster?: Cluster | undefined;
  /** The numbers of the texts, beginning with the one that the job starts with. */
  readonly texts: readonly number[];
  /** How many orders the table starts with. */
  readonly orders: number;
  readonly seed: number;
  readonly kills: boolean;
  /** How long after the start of a phase a kill may come. By default it comes at once. */
  readonly killDelayMsMax?: number;
  readonly report?: (line: string) => void;
}

type Process = ReturnType<typeof start>;

const ACCEPTED = /a new version \(/;
/** The phases of an edit in which the kills come, in turn. */
const PHASES = ['accepted', 'switched', 'begun', 'accepted'] as const;
const WAIT_MS = 300_000;

export function randomTexts(edits: number, seed: number): number[] {
  const [random, texts] = [seededRandom(seed), [0]];
  for (let i = 0; i < edits; i++)
    texts.push((texts[i] + between(random, 1, TEXTS.length)) % TEXTS.length);
  return texts;
}

/** Resolves with the number of reads. @throws if one was wrong, or if an edit does not complete */
export async function runEdits(trial: EditTrial): Promise<number> {
  const { server, schema, texts, seed } = trial;
  const dashboard = new Dashboard(server, schema, seededRandom(seed));
  const job = new EditedJob(trial, dashboard);
  await dashboard.create(trial.orders);
  const stopChanging = repeat(() => dashboard.change());
  try {
    await job.begin(texts[0]);
    await dashboard.allow(texts[0]);
    const reading = dashboard.read();
    const editing = async (): Promise<void> => {
      for (const [i, text] of texts.slice(1).entries()) {
        await dashboard.allow(texts[i], text);
        const how = await job.edit(text);
        await dashboard.allow(text);
        trial.report?.(`edit ${i + 1}, to text ${text}: ${how}`);
      }
      await stopChanging();
      await job.until('the last answer', () =>
        dashboard.shows(texts[texts.length - 1], { isLatest: true }),
      );
      await dashboard.allow();
    };
    const [reads] = await Promise.all([reading, editing()]);
    return reads;
  } finally {
    await job.close();
    await stopChanging();
    await dashboard.allow();
  }
}

class EditedJob {
  readonly #trial: EditTrial;
  readonly #dashboard: Dashboard;
  readonly #random: Random;
  readonly #file: string;
  readonly #processes: Process[] = [];
  /** The run of a local job. */
  #run: Process | null = null;
  #isClosed = false;
  #kills = 0;

  constructor(trial: EditTrial, dashboard: Dashboard) {
    this.#trial = trial;
    this.#dashboard = dashboard;
    this.#random = seededRandom(trial.seed + 1);
    this.#file = `${trial.schema}.sql`;
  }

  async begin(text: number): Promise<void> {
    this.#write(text);
    if (this.#trial.cluster === undefined) this.#run = this.#start('run', '--follow');
    else await this.#start('run', '--follow', '--detach').ends(0);
    await this.until('the first answer', () => this.#dashboard.shows(text));
  }

  /** Resolves once the tables have switched and the old slot is gone, and says what was killed when. */
  async edit(text: number): Promise<string> {
    this.#write(text);
    const update = this.#start('update');
    let how = 'no kill';
    if (this.#trial.kills) {
      const moment = await this.#moment(update, text);
      how = `killed ${await this.#kill(update)} ${moment}`;
    } else await update.ends(0);
    await this.until(`text ${text}`, () => this.#dashboard.shows(text));
    await this.until('one slot', async () => (await this.#dashboard.slots()) === 1);
    return how;
  }

  async until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const look = () => {
      ok(!this.#isClosed, 'the trial has ended');
      this.#run?.isRunning();
      return holds();
    };
    await until(look, { what, deadlineMs: WAIT_MS });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const { child } of this.#processes) child.kill('SIGKILL');
    await Promise.all(this.#processes.map(({ closed }) => closed));
  }

  async #moment(update: Process, text: number): Promise<string> {
    const phase = PHASES[this.#kills++ % PHASES.length];
    const hasEnded = () => update.child.exitCode !== null;
    if (phase !== 'begun')
      await this.until('a version', () => ACCEPTED.test(update.said()) || hasEnded());
    if (hasEnded()) await update.ends(0);
    if (phase === 'switched') {
      await this.until(`text ${text}`, () => this.#dashboard.shows(text));
      return 'at the switch';
    }
    const ms = between(this.#random, 0, this.#trial.killDelayMsMax ?? 0);
    await pause(ms);
    return `${ms} ms after ${phase === 'begun' ? 'the command began' : 'the version was accepted'}`;
  }

  /** Only an edit that was not accepted yet is asked for again. */
  async #kill(update: Process): Promise<string> {
    const { cluster } = this.#trial;
    const choice = between(this.#random, 0, 4);
    if (choice === 0 && update.child.exitCode === null) {
      update.child.kill('SIGKILL');
      await update.closed;
      if (!ACCEPTED.test(update.said())) await this.#start('update').ends(0);
      return 'the command';
    }
    if (cluster === undefined) {
      const killed = this.#run;
      killed?.child.kill('SIGKILL');
      await Promise.all([killed?.ends('SIGKILL'), update.closed]);
      this.#run = this.#start('run', '--follow');
      await this.#run.begun();
      return 'the engine';
    }
    const leader = await cluster.leader();
    const others = cluster.living.filter((node) => node !== leader);
    const victim = choice === 1 ? others[between(this.#random, 0, others.length)] : leader;
    await victim.kill();
    await cluster.restart(victim);
    await update.closed;
    // On a busy machine, elections may outlast the patience of a node.
    const gaveUp = update.said().includes('the cluster has no reachable leader');
    await update.ends(gaveUp ? 3 : 0);
    await cluster.whole();
    if (gaveUp && !ACCEPTED.test(update.said())) await this.#start('update').ends(0);
    return `${victim === leader ? 'the leader' : 'a follower'}${gaveUp ? ' (update gave up)' : ''}`;
  }

  #write(text: number): void {
    writeFileSync(join(this.#trial.folder, this.#file), this.#dashboard.script(text));
  }

  #start(command: string, ...flags: string[]): Process {
    const { program, folder, cluster } = this.#trial;
    ok(!this.#isClosed, 'the trial has ended');
    const at = cluster ? ['--cluster', cluster.living.map(({ address }) => address).join()] : [];
    const process = start(program, folder, command, this.#file, ...flags, ...at);
    this.#processes.push(process);
    return process;
  }
}
