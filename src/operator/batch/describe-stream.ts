/**
 * Asks a Python file which stream it describes.
 *
 *   D1  The process that has said so waits for a while, since the first task of the job can use it: a file that
 *       imports large libraries is not started twice.
 *   D2  It is given away once, by the command that it was started with.
 *   D3  It may be started before its job is there (`startAhead`): then the first job that would start the same
 *       gets it.
 *   D4  Once the job is planned, its other processes may be started before their tasks (`startSpares`). They wait
 *       and are given away like the first.
 *   D5  If the job's tasks will run in another process, that one loads the file (`inspectElsewhere`).
 *   D6  A task never takes a process whose answer a caller awaits, because the answer would go to the task.
 */
import { assert, type Clock, fault, present, type Timer } from '../../core/index.ts';
import type { PlanRequest, StoredQuery, StoredView } from '../../job/index.ts';
import { queryFault } from '../command/query.ts';
import { operatorName } from '../command/resolve-operator.ts';
import { becauseOf } from '../command/why-not-started.ts';
import { type Exit, OperatorProcess, type ProcessOptions } from '../operator-process.ts';
import { GroupsFile } from '../process-groups.ts';
import { startTrace } from '../shadowed-module.ts';
import { refusedGraph } from '../supervisor-faults.ts';
import type { OperatorCommand } from '../types.ts';
import type { PlannedPart, StreamDescription } from './description.ts';
import { FrameReader, frameHead } from './frames.ts';
import { type ProcessMessage, readMessage } from './messages.ts';

/** Imports of large libraries take their time. */
const ANSWER_MS = 120_000;
/** How long a process waits for a task (D1). */
const WAITING_MS = 5000;
/** Processes of one file that wait for tasks (D4). More would only delay the first ones. */
const WAITING_MAX = 8;

/** Steps, each with a variable that its source appears to change. */
export type SuspectedState = readonly (readonly [step: string, variable: string])[];

interface FollowedViews {
  readonly views?: readonly StoredView[] | undefined;
}

type QuerySteps = Readonly<Pick<StreamDescription, 'clocks' | 'fused'>> & FollowedViews;

/** `split` names the sources with several files or partitions, and `queries` has the stored ones by step. */
interface SourcesRequest extends FollowedViews {
  readonly split: readonly string[];
  readonly queries: Readonly<Record<string, Pick<StoredQuery, 'digest' | 'binding'>>>;
}

/** `sources` has what is known of each source by name; the others describe the stored query of each step. */
interface CompileRequest extends QuerySteps {
  readonly sources: Readonly<Record<string, object>>;
  readonly stored: Readonly<Record<string, string>>;
  readonly digests: Readonly<Record<string, string>>;
  /** For a job that rebuilds another: the types that it needs. */
  readonly wider?: readonly object[];
  /** See `sinksByOutput`. */
  readonly sinks?: Readonly<Record<string, readonly object[]>>;
  /** For `update --from-now`: the views and outputs whose state is dropped. */
  readonly edit?: { readonly dropped: readonly string[] };
  /** See `TableFindings`. */
  readonly sinkTypes?: Readonly<Record<string, string>>;
  /** The answer is only shown, so it may have members that earlier releases could not read in a stored job. */
  readonly isPreview?: boolean;
}

type Question =
  | ({ readonly kind: 'compile' } & CompileRequest)
  | ({ readonly kind: 'plan'; readonly mayReplicate?: boolean } & PlanRequest & QuerySteps)
  | ({ readonly kind: 'views' } & FollowedViews)
  | ({ readonly kind: 'sources' } & SourcesRequest)
  | { readonly kind: 'measure'; readonly sizes: readonly (number | null)[] };

type StreamRequest = Question | { readonly kind: 'describe'; readonly inspects: boolean };

/** Has another process call `inspectStream` (D5). */
export type Inspector = (request: StreamRequest, data: Uint8Array) => Promise<unknown>;

type Described = StreamDescription &
  FollowedViews & {
    readonly suspected: SuspectedState;
    /** See `OperatorProcess.startedAt`. */
    readonly startedAt?: number;
  };

interface Started {
  readonly process: OperatorProcess;
  /** what it has written into its socket */
  readonly said: readonly Buffer[];
  readonly description: Promise<StreamDescription>;
  /** Resolves with its answer to an `inspect` frame. */
  readonly inspected: Promise<SuspectedState>;
  /** Sends a question and resolves with the answer. One request at a time. */
  ask(request: Question, data: Buffer): Promise<ProcessMessage>;
  /** Ends it when it says nothing, and then when no task wants it. */
  timer: Timer;
}

const waiting = new WeakMap<OperatorCommand, Started>();
/** Processes started before their tasks, once the job is planned (D4). */
const spares = new WeakMap<OperatorCommand, Started[]>();
/** D3, by what they were started with. */
const ahead = new Map<string, Started>();
/** Those that were started ahead and still owe their description to a caller (D6). */
const awaited = new WeakSet<Started>();
const inspectors = new WeakMap<OperatorCommand, Inspector | null>();

/** Sends all later questions about the file of `command` to `inspector`; null: to this process (D5). */
export function inspectElsewhere(command: OperatorCommand, inspector: Inspector | null): void {
  inspectors.set(command, inspector);
}

/** Answers a request of another process (D5). Requests and answers can be written as JSON. */
export function inspectStream(
  command: OperatorCommand,
  clock: Clock,
  request: StreamRequest,
  data: Uint8Array,
): Promise<unknown> {
  if (request.kind === 'describe') return describeStream(command, clock, request.inspects);
  return ask(command, clock, request, Buffer.from(data));
}

/**
 * What the file of `command` says about its source and steps. Its process reads no data before a task does
 * (`startStream`).
 * @param inspects whether to look for undeclared state in the source of the steps
 * @throws OPERATOR_START_FAILED
 */
export async function describeStream(
  command: OperatorCommand,
  clock: Clock,
  inspects = false,
): Promise<Described> {
  const inspector = inspectors.get(command);
  if (inspector) return (await inspector({ kind: 'describe', inspects }, Buffer.of())) as Described;
  const started = takeAhead(command) ?? start(command, clock);
  const description = await started.description;
  if (inspects) started.process.write(frameHead({ kind: 'inspect' }));
  const suspected = inspects ? await started.inspected : [];
  keepWaiting(command, started, clock);
  return { ...description, suspected, startedAt: started.process.startedAt };
}

/**
 * What the file of `command` says once its queries read the base tables of these views.
 * @throws OPERATOR_START_FAILED
 */
export async function describeWithViews(
  command: OperatorCommand,
  clock: Clock,
  views: readonly StoredView[],
): Promise<Omit<StreamDescription, 'version'> & { readonly error?: string | undefined }> {
  const answer = await ask(command, clock, { kind: 'views', views });
  assert(answer.kind === 'described', 'a views frame is answered with a description');
  const { kind: _, ...description } = answer;
  return description;
}

/**
 * What the file of `command` says once it knows its sources.
 * @throws OPERATOR_START_FAILED
 */
export async function describeWithSources(
  command: OperatorCommand,
  clock: Clock,
  request: SourcesRequest,
): Promise<Omit<StreamDescription, 'version'>> {
  const answer = await ask(command, clock, { kind: 'sources', ...request });
  assert(answer.kind === 'described', 'a sources frame is answered with a description');
  const { kind: _, ...description } = answer;
  return description;
}

/**
 * The parts that the file of `command` is cut into.
 * @throws OPERATOR_START_FAILED
 */
export async function planStream(
  command: OperatorCommand,
  clock: Clock,
  request: PlanRequest & QuerySteps & { readonly mayReplicate?: boolean },
): Promise<readonly PlannedPart[]> {
  const answer = await ask(command, clock, { kind: 'plan', ...request });
  assert(answer.kind === 'planned', 'a plan frame is answered with the parts');
  return answer.parts;
}

/**
 * Whether the package of `command` calls inputs of these sizes short.
 * @throws OPERATOR_START_FAILED
 */
export async function isShortInput(
  command: OperatorCommand,
  clock: Clock,
  sizes: readonly (number | null)[],
): Promise<boolean> {
  const answer = await ask(command, clock, { kind: 'measure', sizes });
  assert(answer.kind === 'measured', 'a measure frame is answered with the verdict');
  return answer.short;
}

/**
 * The queries of the file of `command`.
 * @param samples the text to which the sources of `request` refer
 * @throws OPERATOR_START_FAILED
 */
export async function compileQueries(
  command: OperatorCommand,
  clock: Clock,
  request: CompileRequest,
  samples: Buffer,
): Promise<Extract<ProcessMessage, { kind: 'compiled' }>> {
  const answer = await ask(command, clock, { kind: 'compile', ...request }, samples);
  assert(answer.kind === 'compiled', 'a compile frame is answered with the queries');
  return answer;
}

/** Asks the process that described the file, if that still waits. */
async function ask(
  command: OperatorCommand,
  clock: Clock,
  question: Question,
  data: Buffer = Buffer.alloc(0),
): Promise<ProcessMessage> {
  const inspector = inspectors.get(command);
  if (inspector) return (await inspector(question, data)) as ProcessMessage;
  const found = waiting.get(command);
  waiting.delete(command);
  found?.timer.cancel();
  const started = found?.process.isAlive === true ? found : start(command, clock);
  await started.description;
  const answer = await started.ask(question, data);
  keepWaiting(command, started, clock);
  return answer;
}

/** Leaves the process for the job's first task (D1). */
function keepWaiting(command: OperatorCommand, started: Started, clock: Clock): void {
  endWaiting(command);
  started.timer = clock.timer(WAITING_MS, () => endWaiting(command));
  waiting.set(command, started);
}

/** Starts processes of `command` until `count` of them wait for tasks (D4). */
export function startSpares(command: OperatorCommand, count: number, clock: Clock): void {
  const first = waiting.get(command);
  if (first === undefined) return;
  const list = spares.get(command) ?? [];
  spares.set(command, list);
  while (list.length + 1 < Math.min(count, WAITING_MAX)) {
    const started = start(command, clock);
    list.push(started);
    started.description.then(
      () => {
        if (list.includes(started))
          started.timer = clock.timer(WAITING_MS, () => started.process.kill());
      },
      () => undefined, // its task starts it again, and reports why it fails
    );
  }
}

/**
 * Starts the process of `command` for the job that will need it (D3).
 * @param groupsFile where it is written down, so that the next start finds what a killed one has left
 */
export function startAhead(command: OperatorCommand, clock: Clock, groupsFile?: string): void {
  const key = commandKey(command);
  if (ahead.has(key)) return;
  const started = start(command, clock, groupsFile);
  ahead.set(key, started);
  const end = (): void => {
    if (ahead.get(key) === started) endAhead(command);
  };
  started.description.then(() => {
    if (ahead.get(key) === started) started.timer = clock.timer(WAITING_MS, end);
  }, end); // its job starts it again, and says why it fails
}

/**
 * What the file of `command` says, leaving its process to the job that will come (D3).
 * @throws OPERATOR_START_FAILED
 */
export function describeAhead(
  command: OperatorCommand,
  clock: Clock,
  groupsFile?: string,
): Promise<StreamDescription> {
  startAhead(command, clock, groupsFile);
  const started = present(ahead.get(commandKey(command)), 'a process that was started ahead');
  awaited.add(started);
  return started.description.finally(() => awaited.delete(started));
}

/** Ends the process that was started ahead for `command`, unless a job has taken it. */
export function endAhead(command: OperatorCommand): void {
  const key = commandKey(command);
  const started = ahead.get(key);
  ahead.delete(key);
  started?.timer.cancel();
  started?.process.kill();
}

function takeAhead(command: OperatorCommand): Started | null {
  const key = commandKey(command);
  const started = ahead.get(key);
  if (started === undefined || awaited.has(started)) return null;
  ahead.delete(key);
  started.timer.cancel();
  return started.process.isAlive ? started : null;
}

/** Equal for commands that start the same process. */
export function commandKey({ argv, cwd, env }: OperatorCommand): string {
  return JSON.stringify([argv, cwd, Object.entries(env).sort()]);
}

function start(command: OperatorCommand, clock: Clock, groupsFile?: string): Started {
  const { promise, resolve, reject } = Promise.withResolvers<StreamDescription>();
  const inspected = Promise.withResolvers<SuspectedState>();
  inspected.promise.catch(() => {}); // most callers never ask
  let asked: PromiseWithResolvers<ProcessMessage> | null = null;
  const frames = new FrameReader();
  const said: Buffer[] = [];
  const refuse = ({ code, how }: Pick<Exit, 'code' | 'how'>): void => {
    const operator = operatorName(command);
    const said = process.stderr.all();
    const trace = startTrace(said, operator);
    const ended = how + becauseOf(command, said);
    const why = code === 0 ? 'never called run() and exited' : ended;
    const error =
      queryFault(command, code, said) ??
      fault('OPERATOR_START_FAILED', { operator, how: why, trace });
    reject(error);
    inspected.reject(error);
    asked?.reject(error);
  };
  const process: OperatorProcess = new OperatorProcess({
    command,
    clock,
    groups: new GroupsFile(groupsFile),
    log: null,
    owner: {
      output: (chunk) => {
        said.push(chunk);
        for (const { head } of frames.push(chunk)) {
          const message = readMessage(head);
          if (message.kind === 'stream') resolve(message);
          if (message.kind === 'refused') {
            const operator = operatorName(command);
            reject(refusedGraph(operator, message.reason));
          }
          if (message.kind === 'inspected') inspected.resolve(message.changes);
          if (['described', 'planned', 'measured', 'compiled'].includes(message.kind))
            asked?.resolve(message);
        }
      },
      began: () => undefined,
      drained: () => undefined,
      closedStdout: () => undefined,
      exited: refuse,
    },
  });
  const late = clock.timer(ANSWER_MS, () => {
    refuse({ code: null, how: `took over ${ANSWER_MS / 1000} s to call run() and was killed` });
  });
  promise.then(
    () => late.cancel(),
    () => {
      late.cancel();
      process.kill();
    },
  );
  const ask = (question: Question, data: Buffer): Promise<ProcessMessage> => {
    asked = Promise.withResolvers();
    process.write(frameHead({ ...question }, data.length), data);
    return asked.promise;
  };
  return { process, said, description: promise, inspected: inspected.promise, ask, timer: late };
}

/** The process that has described the stream of `command` (D2), or a new one. */
export function startStream(
  command: OperatorCommand,
  options: Omit<ProcessOptions, 'command'>,
): OperatorProcess {
  const found = waiting.get(command) ?? spares.get(command)?.shift() ?? takeAhead(command);
  waiting.delete(command);
  found?.timer.cancel();
  if (!found?.process.isAlive) return new OperatorProcess({ ...options, command });
  const { process, said } = found;
  process.adopt(options);
  // its owner is not ready to listen before it has the process
  queueMicrotask(() => options.owner.output(Buffer.concat(said)));
  return process;
}

/** Ends the processes that wait for tasks of `command`. */
export function endWaiting(command: OperatorCommand): void {
  for (const found of [waiting.get(command), ...(spares.get(command)?.splice(0) ?? [])]) {
    found?.timer.cancel();
    found?.process.kill();
  }
  waiting.delete(command);
}
