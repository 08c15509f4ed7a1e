/**
 * Stages that get more or fewer tasks by themselves, as the job says with `autoscale`.
 *
 * 1. The leader looks four times a second at what the tasks report; the mean of three seconds counts.
 * 2. What is decided is a wish like that of `rainstorm scale`: it is in the control log, and `rescale.ts` follows it.
 * 3. With `advise` it is only said.
 * 4. A new leader begins to look anew.
 * 5. A failover first stops a job, and then makes it race through its backlog. Neither says what a stage needs, so
 *    nothing counts from the first sign of a failure until the job has had time to catch up.
 */
import { type AutoscaleSpec, isElastic, parseDuration, stageOf, tasksOf } from '../job/index.ts';
import {
  autoscale,
  freshMemory,
  type ScaleMemory,
  type ScaleRule,
  type StageLoad,
  withoutWish,
} from './autoscale.ts';
import type { JobTurn } from './job-turn.ts';
import { inTasks, tasksIn } from './rescale.ts';
import type { Rules } from './rules.ts';
import type { Look, Pause, StageWatch } from './stage-history.ts';
import type { LeaderState } from './state.ts';
import { runsEverywhere } from './tasks.ts';

/** Between two looks. */
export const LOOK_MS = 250;
/** Looks that are remembered: three seconds. */
const LOOKS = 12;
const COOLDOWN_MS = 10_000;

type Asked = Exclude<AutoscaleSpec, false>;

/** Looks at the stages of a job at work, and decides how many tasks they are to have. */
export function watchStages(turn: JobTurn): void {
  const { autoscale: asked } = turn.plan.spec;
  if (asked === false || turn.record.state !== 'running') return;
  for (const { index: stage } of turn.plan.stages) {
    if (isElastic(turn.plan, stage)) watchStage(turn, stage, asked);
  }
}

/** Whether any job at work asks for it. */
export function hasAutoscaling({ runs, control }: LeaderState): boolean {
  return [...runs.values()].some(({ job, plan }) => {
    return plan.spec.autoscale !== false && control.jobs.get(job)?.state === 'running';
  });
}

function watchStage(turn: JobTurn, stage: number, asked: Asked): void {
  const { at } = turn.turn;
  const watch = observe(turn, stage);
  const load = watch.looks.length > LOOKS ? loadOf(turn, stage, watch.looks) : null;
  const store = (memory: ScaleMemory): void => {
    const watches = new Map(turn.run.watches).set(stage, { ...watch, memory });
    turn.turn.setRun({ ...turn.run, watches });
  };
  if (load === null) return store(withoutWish(watch.memory));
  const rule = ruleOf(asked);
  const { tasks, memory } = autoscale(rule, load, watch.memory);
  store(memory);
  if (tasks === null) return;
  const { name } = stageOf(turn.plan, stage);
  const says = asked === 'advise' ? 'should have' : 'will autoscale to';
  const text = `${name} ${says} ${inTasks(tasks)}: ${causeOf(rule, load, tasks)}`;
  turn.note({ kind: 'stage-scaled', text });
  if (asked === 'advise') return;
  const { term } = turn.turn.state;
  turn.turn.propose({ kind: 'stage-tasks', term, job: turn.id, stage, tasks, at });
}

/** Adds a look to those of the stage, or discards them all if the job is disturbed or catching up (5). */
function observe(turn: JobTurn, stage: number): StageWatch {
  const { at, state } = turn.turn;
  const { rules } = state;
  const epochs = [...turn.record.tasks.values()].reduce((sum, { epoch }) => sum + epoch, 0);
  const fresh = { looks: [], memory: freshMemory(at), at, epochs, pause: null };
  const before = turn.run.watches.get(stage) ?? fresh;
  const hasRestarted = epochs !== before.epochs;
  const isDisturbed =
    rules.isInDoubt(state.suspects) ||
    rules.isRecovering({ runsEverywhere: runsEverywhere(turn), hasRestarted }) ||
    rules.wasStalled(at - before.at);
  const pause = isDisturbed ? extended(before, at, rules) : before.pause;
  const isDistorted = pause !== null && at <= caughtUpAt(pause, rules);
  const looks = isDistorted ? [] : [...before.looks, lookAt(turn, stage)].slice(-LOOKS - 1);
  return { looks, memory: before.memory, at, epochs, pause };
}

/** The pause that lasts until `to`. What the job had not yet caught up of an earlier one still counts. */
function extended({ at, pause }: StageWatch, to: number, rules: Rules): Pause {
  const isBehind = pause !== null && at <= caughtUpAt(pause, rules);
  const earlierMs = isBehind ? pause.to - pause.from : 0;
  return { from: at - earlierMs, to };
}

function caughtUpAt({ from, to }: Pause, rules: Rules): number {
  return to + rules.catchUpMs(to - from);
}

function lookAt(turn: JobTurn, stage: number): Look {
  const gauges = tasksOf(turn.plan, stage).map((task) => turn.attempt(task)?.gauge);
  return {
    at: turn.turn.at,
    rate: gauges.reduce((sum, gauge) => sum + (gauge?.rate ?? 0), 0),
    busy: gauges.map((gauge) => gauge?.counts.busy ?? 0),
  };
}

function loadOf(turn: JobTurn, stage: number, looks: readonly Look[]): StageLoad | null {
  const slots = turn.record.slots.get(stage);
  if (slots === undefined) return null;
  const tasks = tasksIn(slots.table);
  const wish = turn.record.wishes.get(stage) ?? tasks;
  return {
    at: turn.turn.at,
    tasks,
    tasksMax: tasksOf(turn.plan, stage).length,
    rate: looks.reduce((sum, { rate }) => sum + rate, 0) / looks.length,
    busy: busyShare(looks, tasks),
    isMoving: turn.run.moves.has(stage) || wish !== tasks,
    cooldownMs: cooldownOf(turn.plan.spec.autoscale),
  };
}

/** The mean over the tasks that have keys; an attempt that began meanwhile counts from its beginning. */
function busyShare(looks: readonly Look[], tasks: number): number {
  const [first, last] = [looks[0], looks[looks.length - 1]];
  if (last.at === first.at) return 0;
  const busy = last.busy.reduce((sum, ms, task) => {
    const since = ms < first.busy[task] ? 0 : first.busy[task];
    return sum + ms - since;
  }, 0);
  return Math.min(1, busy / (last.at - first.at) / tasks);
}

function ruleOf(asked: Asked): ScaleRule {
  return typeof asked === 'object'
    ? { kind: 'marks', low: asked.low, high: asked.high }
    : { kind: 'busy' };
}

function cooldownOf(asked: AutoscaleSpec): number {
  return typeof asked === 'object' ? (parseDuration(asked.cooldown) ?? COOLDOWN_MS) : COOLDOWN_MS;
}

function causeOf(rule: ScaleRule, { rate, busy, tasks }: StageLoad, wanted: number): string {
  const isMore = wanted > tasks;
  if (rule.kind === 'busy') {
    const share = `${inTasks(tasks)} ${tasks === 1 ? 'was' : 'were'} busy ${Math.round(busy * 100)}% of the time`;
    return isMore || busy < 0.85 ? share : `${share}, and adding tasks did not help`;
  }
  const mark = isMore ? `more than ${rule.high}` : `less than ${rule.low}`;
  return `${inTasks(tasks)} processed ${Math.round(rate / tasks)} records/s${tasks === 1 ? '' : ' each'}, ${mark}`;
}
