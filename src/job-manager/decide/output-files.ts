/**
 * Decides what a new job does to each output file that already exists: replace it, append to it, or refuse.
 *
 * That depends on the sink's `again` option, on `--overwrite`, and on whether an earlier run of the same name has
 * written the file. `restored-sinks.ts` has the rules for a job that starts from a savepoint.
 */
import { decideEarlier, locateSink } from '../../connectors/index.ts';
import { type Fault, fault, isFault, present } from '../../core/index.ts';
import { type JobSink, type SinkAgain, sinkSpecs, sinksOf } from '../../job/index.ts';
import { type AcceptedDestination, sinkWithFileOf } from '../runs/accept-destination.ts';
import type { AcceptedSinks } from '../runs/accept-sinks.ts';
import type { Permissions } from './command.ts';
import type { Facts, Role } from './facts.ts';
import type { FileChoice, NewestRun, OutputFacts, OutputProbe } from './output-facts.ts';
import { type Question, type Refusal, refuse } from './plan.ts';

/** A sink of the new job, and what is known about it so far. */
export interface Target {
  readonly index: number;
  readonly output: JobSink;
  readonly known: OutputFacts;
  readonly newest: NewestRun | null;
  /** The sink of the newest run that has the same file. */
  readonly writer: JobSink | null;
}

export interface AcceptedFile {
  readonly kind: 'accept';
  readonly destination: AcceptedDestination;
}

export interface JudgedFiles {
  readonly kind: 'files';
  readonly destinations: AcceptedSinks;
  readonly refusals: readonly Fault[];
}

interface Rights {
  readonly overwrite: boolean;
  readonly discardsWork: boolean;
  /** Without `--overwrite`, the job may change only a file that its earlier runs have written. */
  readonly replacesOnlyOwn: boolean;
}

/** A refused sink gets a destination too, so that the job's other checks can run. */
const REFUSED: AcceptedDestination = {
  earlier: { kind: 'replace' },
  table: null,
  remove: null,
  left: null,
};

export function judgeOutputFiles(
  facts: Facts,
  { overwrite = false, ownOnly = false }: Permissions,
  { kind, discardsWork }: Role,
): JudgedFiles | Question {
  const written = sinkSpecs(present(facts.definition, 'a new job has a definition'));
  const destinations: AcceptedDestination[] = [];
  const refusals: Fault[] = [];
  for (const target of targetsOf(facts)) {
    // Like `--to`, a sink that a Python file declares replaces only what earlier runs have written.
    const isDeclared = written.every(({ file }) => file !== target.output.sink.file);
    const replacesOnlyOwn = isDeclared || (ownOnly && kind !== 'version');
    const verdict = judgeFile(target, { overwrite, discardsWork, replacesOnlyOwn });
    if (verdict.kind === 'inspect') return verdict;
    if (verdict.kind === 'refuse') refusals.push(...verdict.obstacles);
    destinations.push(verdict.kind === 'refuse' ? REFUSED : verdict.destination);
  }
  return { kind: 'files', destinations, refusals };
}

function judgeFile(target: Target, rights: Rights): AcceptedFile | Question | Refusal {
  const { known, newest, writer } = target;
  const again = chooseAgain(target, rights);
  if (typeof again !== 'string') return again;
  const dropping = (dropped: FileChoice['dropped']) =>
    judgeContent(target, { again, dropped, replacesOnlyOwn: rights.replacesOnlyOwn });

  // The partial results of an incomplete run are discarded if the user permits that. Those of a cancelled
  // run need no permission, as long as the file has nothing else.
  const mayDiscard = rights.discardsWork || again !== 'fail';
  if (mayDiscard && !newest?.isComplete) return dropping(newest && 'newest');
  if (newest?.isCancelled && writer !== null) {
    if (known.hasOnlyRowsOfWriter === undefined)
      return ask(target, { fact: 'hasOnlyRowsOfWriter' });
    if (known.hasOnlyRowsOfWriter) return dropping('newest');
  }
  if (known.failedRun === undefined) return ask(target, { fact: 'failedRun' });
  return dropping(known.failedRun && 'failed');
}

function chooseAgain(target: Target, { overwrite, replacesOnlyOwn }: Rights): SinkAgain | Question {
  const { output, known, newest, writer } = target;
  if (replacesOnlyOwn && known.isAsLeft === undefined) return ask(target, { fact: 'isAsLeft' });
  if (overwrite) return 'replace';
  // A restored job that is rebuilt before it has written anything passes on its right to replace the file.
  if (newest?.isRebuiltRestore && writer !== null) {
    if (known.foundByWriter === undefined) return ask(target, { fact: 'foundByWriter' });
    if (known.foundByWriter.kind === 'replace') return 'replace';
  }
  const isForeign = replacesOnlyOwn && !known.isAsLeft;
  return isForeign ? 'fail' : output.sink.again;
}

/** Applies `choice` to what the file holds. */
export function judgeContent(
  target: Target,
  choice: FileChoice,
): AcceptedFile | Question | Refusal {
  const { content, destination } = target.known;
  if (content === undefined) return ask(target, { fact: 'content', choice });
  if (isFault(content)) return refuse(content);
  const earlier = decideEarlier(content.found, choice.again, content.remaining);
  if (earlier === null) return refuse(existingFile(target.output, choice));
  if (destination === undefined) return ask(target, { fact: 'destination', choice, earlier });
  return isFault(destination) ? refuse(destination) : { kind: 'accept', destination };
}

/** DESTINATION_EXISTS recommends the key `again`, which only a job file has. Other jobs get another message. */
function existingFile(output: JobSink, { replacesOnlyOwn }: FileChoice): Fault {
  const location = locateSink(output);
  const destination = location.kind === 'local' ? location.path : output.sink.file;
  const exists = fault('DESTINATION_EXISTS', { destination });
  return replacesOnlyOwn ? fault('DESTINATION_OCCUPIED', { destination }, exists) : exists;
}

export function targetsOf({ opened, outputs }: Facts): Target[] {
  const { job, newest } = present(opened, 'the sinks of a job are known once it is opened');
  return sinksOf({ id: '', spec: job.spec }).map((output, index) => ({
    index,
    output,
    known: outputs?.[index] ?? {},
    newest,
    writer: sinkWithFileOf(newest?.plan ?? null, output),
  }));
}

export function ask({ index }: Target, probe: OutputProbe): Question {
  return { kind: 'inspect', topic: 'outputs', sink: index, ...probe };
}
