/**
 * Starts a process that loads a Python file and answers questions about it, before any task owns
 * it.
 *
 * When the file calls `run()`, the process sends the description of its stream unasked, and then
 * waits for frames. `describe-stream.ts` asks the questions, and later hands the process to a task.
 */
import * as z from 'zod';
import { type Clock, fault, type Timer } from '../../core/index.ts';
import { valueAt } from '../../job/index.ts';
import { deletedPackageFault } from '../command/bundled.ts';
import { queryFault } from '../command/query.ts';
import { operatorName } from '../command/resolve-operator.ts';
import { schemaFault } from '../command/schema-variable.ts';
import { becauseOf } from '../command/why-not-started.ts';
import { type Exit, OperatorProcess } from '../operator-process.ts';
import { GroupsFile } from '../process-groups.ts';
import { startTrace } from '../start-trace.ts';
import { refusedGraph } from '../supervisor-faults.ts';
import type { OperatorCommand } from '../types.ts';
import type { StreamDescription } from './description.ts';
import { FrameReader, frameHead } from './frames.ts';
import { type ProcessMessage, readMessage } from './messages.ts';

/** How long a file may take to call `run()`. Importing large libraries is slow. */
const LOAD_MS_MAX = 120_000;
/** The kinds of message that answer a question. */
const ANSWER_KINDS = ['described', 'planned', 'measured', 'keyed', 'compiled'];

type Change = readonly [step: string, variable: string];

/** What the code of a file shows about state in its own variables. */
export interface Inspection {
  /** Steps, each with a variable that its source appears to change. */
  readonly suspected: readonly Change[];
  /** By source, a step before a key and a variable that it may change. */
  readonly doubts?: Readonly<Record<string, Change>>;
}

export interface LoadedStream {
  readonly process: OperatorProcess;
  /** All that the process has sent, which is replayed to the task that adopts it. */
  readonly output: readonly Buffer[];
  readonly description: Promise<StreamDescription>;
  /** Resolves with its answer to an `inspect` frame. */
  readonly inspected: Promise<Inspection>;
  /** Sends a question and resolves with the answer. One request at a time. */
  ask(question: { readonly kind: string }, data: Buffer): Promise<ProcessMessage>;
  /** Kills the process: at first if it does not load in time, and later if no task takes it. */
  timer: Timer;
}

export function loadStream(
  command: OperatorCommand,
  clock: Clock,
  groupsFile?: string,
): LoadedStream {
  const described = Promise.withResolvers<StreamDescription>();
  const inspected = Promise.withResolvers<Inspection>();
  inspected.promise.catch(() => {}); // most callers never ask
  let asked: PromiseWithResolvers<ProcessMessage> | null = null;
  const frames = new FrameReader();
  const output: Buffer[] = [];

  const receive = (message: ProcessMessage): void => {
    if (message.kind === 'stream') described.resolve(message);
    if (message.kind === 'refused')
      described.reject(refusedGraph(operatorName(command), message.reason));
    if (message.kind === 'inspected')
      inspected.resolve({ suspected: message.changes, doubts: message.doubts });
    if (ANSWER_KINDS.includes(message.kind)) asked?.resolve(message);
  };
  const fail = (exit: Pick<Exit, 'code' | 'how'>): void => {
    const error = startFault(command, exit, process.stderr.all());
    described.reject(error);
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
        output.push(chunk);
        for (const { head } of frames.push(chunk)) {
          try {
            receive(readMessage(head));
          } catch (error) {
            // The description has the arguments of the script's calls as they were given, such as `skip=-1`.
            if (!(error instanceof z.ZodError)) throw error;
            fail({ code: null, how: invalidValue(head, error) });
            return;
          }
        }
      },
      began: () => undefined,
      drained: () => undefined,
      closedStdout: () => undefined,
      exited: fail,
    },
  });
  const timer = clock.timer(LOAD_MS_MAX, () => {
    fail({ code: null, how: `took over ${LOAD_MS_MAX / 1000} s to call run() and was killed` });
  });
  described.promise.then(
    () => timer.cancel(),
    () => {
      timer.cancel();
      process.kill();
    },
  );
  const ask: LoadedStream['ask'] = (question, data) => {
    asked = Promise.withResolvers();
    process.write(frameHead({ ...question }, data.length), data);
    return asked.promise;
  };
  return {
    process,
    output,
    description: described.promise,
    inspected: inspected.promise,
    ask,
    timer,
  };
}

function startFault(
  command: OperatorCommand,
  { code, how }: Pick<Exit, 'code' | 'how'>,
  stderr: string,
): Error {
  const operator = operatorName(command);
  const trace = startTrace(stderr, operator);
  const ended = how + becauseOf(command, stderr);
  const why = code === 0 ? 'never called run() and exited' : ended;
  return (
    deletedPackageFault(command.env) ??
    queryFault(command, code, stderr) ??
    schemaFault(command.env, code, stderr) ??
    fault('OPERATOR_START_FAILED', { operator, how: why, trace })
  );
}

/** Names the invalid value in `head`, and the position of its source or sink if a query names that. */
function invalidValue(head: unknown, error: z.ZodError): string {
  const [{ path, message }] = error.issues;
  // `source` repeats the options of the first source.
  const [list, index] = path[0] === 'source' ? ['sources', 0] : path;
  const position = valueAt(head, [list, index, 'position']);
  const suffix = typeof position === 'string' ? ` at ${position}` : '';
  return `gave an invalid value for ${path.join('.')} (${message})${suffix}`;
}
