/**
 * Validates a command line in the positional form (`POSITIONAL_FORM`), which `positional.ts` turns into a job.
 *
 * The meaning of an argument depends on the counts NStages and N_SRC before it. So `layOut` first assigns each
 * position its *place*, such as "Op_Type of stage 2", and `checkArguments` then checks each argument for its place.
 */

import { JOB_SOURCES_MAX } from './endpoint-schemas.ts';
import { describe } from './job-problems.ts';
import { STAGE_TYPES, STAGES_MAX, TASKS_MAX } from './job-schema.ts';
import { locationKey, locationProblem } from './location.ts';
import { type IsBundled, operatorArguments } from './positional-args.ts';
import { RATE_MAX } from './schema-fields.ts';
import { suggest } from './suggest.ts';

/** The form, for usage texts. */
export const POSITIONAL_FORM =
  '<WorkerBinPath> <NStages> <NTasks> (<Op_Exe> <Op_Args> <Op_Type>)xNStages <N_SRC> <src>... ' +
  '<AutoScalable> <InputRate> <LW> <HW> <Dest> <ExactlyOnce>';

/** Returns what is wrong with an argument, such as "must be a path, got ...", or null if it is valid. */
type Check = (text: string) => string | null;

const checks = {
  WorkerBinPath: path,
  NStages: integerBetween(1, STAGES_MAX),
  NTasks: integerBetween(1, TASKS_MAX),
  Op_Exe: path,
  Op_Args: text,
  Op_Type: stageType,
  N_SRC: integerBetween(1, JOB_SOURCES_MAX),
  src: location,
  AutoScalable: boolean,
  InputRate: rate,
  LW: rate,
  HW: rate,
  Dest: location,
  ExactlyOnce: boolean,
} as const satisfies Record<string, Check>;

/** The name of an argument in the form. */
export type PlaceName = keyof typeof checks;

/** One place of the form; argument i + 1 stands at `places[i]`. */
export interface Place {
  readonly name: PlaceName;
  /** Which stage or source, from 1; 0 where there is only one. */
  readonly ordinal: number;
}

/** The places of a command line, as far as its counts tell. */
export interface Layout {
  readonly places: readonly Place[];
  /** True when both counts could be read, so that `places` is the whole form. */
  readonly complete: boolean;
}

/** Assigns the places, and stops at a count that is missing or invalid. */
export function layOut(argv: readonly string[]): Layout {
  const places: Place[] = [single('WorkerBinPath'), single('NStages'), single('NTasks')];
  const nStages = countAt(argv, 'NStages', 1);
  if (nStages === null) return { places, complete: false };
  for (let ordinal = 1; ordinal <= nStages; ordinal++) {
    for (const name of ['Op_Exe', 'Op_Args', 'Op_Type'] as const) places.push({ name, ordinal });
  }
  places.push(single('N_SRC'));
  const nSources = countAt(argv, 'N_SRC', places.length - 1);
  if (nSources === null) return { places, complete: false };
  for (let ordinal = 1; ordinal <= nSources; ordinal++) places.push({ name: 'src', ordinal });
  const rest = ['AutoScalable', 'InputRate', 'LW', 'HW', 'Dest', 'ExactlyOnce'] as const;
  return { places: [...places, ...rest.map(single)], complete: true };
}

function single(name: PlaceName): Place {
  return { name, ordinal: 0 };
}

function countAt(argv: readonly string[], name: 'NStages' | 'N_SRC', at: number): number | null {
  const text = argv[at];
  return text === undefined || checks[name](text) !== null ? null : Number(text);
}

/**
 * One message for each mistake in `argv`. If the number of arguments is wrong, only the first mistake is
 * reported, because the later arguments are probably just shifted.
 */
export function checkArguments(
  argv: readonly string[],
  layout: Layout,
  isBundled: IsBundled,
): string[] {
  const { places, complete } = layout;
  const wrong = places.flatMap((place, i) =>
    i < argv.length ? mistake(argv, place, i, isBundled) : [],
  );
  if (complete && argv.length === places.length) {
    return [...wrong, ...repeatedFiles(argv, places), ...wrongThresholds(argv, places)];
  }
  if (!complete && argv.length >= places.length) {
    return [...wrong, 'the remaining arguments cannot be checked until this is corrected'];
  }
  const least = complete ? '' : 'at least ';
  const expected = complete ? places.length : places.length + MORE_AFTER_LAST_COUNT;
  const firstMistake = wrong[0] ?? missingOrExtra(argv, places);
  return [
    `expected ${least}${expected} arguments${describeCounts(argv, layout)}, got ${argv.length}; ${firstMistake}`,
  ];
}

/** At least one source and the six arguments after the sources. */
const MORE_AFTER_LAST_COUNT = 7;

function describeCounts(argv: readonly string[], { places, complete }: Layout): string {
  const at = places.findIndex((place) => place.name === 'N_SRC');
  if (at < 0) return '';
  return complete ? ` for NStages ${argv[1]} and N_SRC ${argv[at]}` : ` for NStages ${argv[1]}`;
}

function missingOrExtra(argv: readonly string[], places: readonly Place[]): string {
  const at = Math.min(argv.length, places.length);
  if (argv.length < places.length) return `argument ${at + 1} (${label(places[at])}) is missing`;
  const hint = argv[at].startsWith('--') ? '; options must come before WorkerBinPath' : '';
  return `argument ${at + 1}, ${describe(argv[at])}, is unexpected${hint}`;
}

function mistake(argv: readonly string[], place: Place, i: number, isBundled: IsBundled): string[] {
  const quotingProblem =
    place.name === 'Op_Args' ? checkQuoting(argv[i - 1], argv[i], isBundled) : null;
  const wrong = checks[place.name](argv[i]) ?? quotingProblem;
  return wrong === null ? [] : [`argument ${i + 1} (${label(place)}) ${wrong}`];
}

function label({ name, ordinal }: Place): string {
  if (ordinal === 0) return name;
  return name === 'src' ? `src ${ordinal}` : `${name} of stage ${ordinal}`;
}

function repeatedFiles(argv: readonly string[], places: readonly Place[]): string[] {
  const problems: string[] = [];
  places.forEach((place, i) => {
    if (place.name !== 'src' && place.name !== 'Dest') return;
    const key = locationKey(argv[i]);
    const first = places.findIndex((p, j) => p.name === 'src' && locationKey(argv[j]) === key);
    if (first < 0 || first >= i) return;
    const remedy =
      place.name === 'src' ? 'list each source only once' : 'choose a different output file';
    const here = `argument ${i + 1} (${label(place)})`;
    problems.push(`${here} repeats argument ${first + 1}, ${describe(argv[i])}; ${remedy}`);
  });
  return problems;
}

/** With AutoScalable a task is taken away below LW and added above HW. */
function wrongThresholds(argv: readonly string[], places: readonly Place[]): string[] {
  const at = (name: PlaceName): number => places.findIndex((place) => place.name === name);
  const low = Number(argv[at('LW')]);
  const high = Number(argv[at('HW')]);
  const isMisordered = low >= high; // false if either is no number, which is reported separately
  if (!isTrue(argv[at('AutoScalable')]) || !isMisordered) return [];
  const remedy =
    'with AutoScalable, LW and HW are the scaling thresholds in records per second per task';
  return [`argument ${at('HW') + 1} (HW) must be greater than LW, ${low}, got ${high}; ${remedy}`];
}

function path(text: string): string | null {
  const good = text !== '' && text.length <= 4096 && !text.includes('\0');
  return good ? null : `must be a path, got ${describe(text)}`;
}

function location(text: string): string | null {
  const reason = locationProblem(text);
  return reason === null ? null : `must be a file name, got ${describe(text)}: ${reason}`;
}

function integerBetween(low: number, high: number): Check {
  return (text) => {
    const value = /^\d{1,9}$/.test(text) ? Number(text) : Number.NaN;
    if (value >= low && value <= high) return null;
    return `must be an integer from ${low} to ${high}, got ${describe(text)}`;
  };
}

function rate(text: string): string | null {
  const value = /^\d+(\.\d+)?$/.test(text) ? Number(text) : Number.NaN;
  return value <= RATE_MAX ? null : `must be a number from 0 to ${RATE_MAX}, got ${describe(text)}`;
}

function boolean(text: string): string | null {
  if (/^(true|false|1|0)$/i.test(text)) return null;
  return `must be true, false, 1 or 0, got ${describe(text)}`;
}

/** What a valid boolean argument says. */
export function isTrue(text: string): boolean {
  return /^(true|1)$/i.test(text);
}

function text(text: string): string | null {
  return text.includes('\0') ? `must not contain a NUL character, got ${describe(text)}` : null;
}

function checkQuoting(run: string, text: string, isBundled: IsBundled): string | null {
  const result = operatorArguments(run, text, isBundled);
  if (result.kind === 'words') return null;
  return `must be a string of shell-quoted arguments, got ${describe(text)}: ${result.reason}`;
}

function stageType(text: string): string | null {
  if (STAGE_TYPES.some((known) => known === text.toLowerCase())) return null;
  const meant = suggest(text, STAGE_TYPES);
  const guess = meant === null ? '' : `; did you mean '${meant}'?`;
  return `must be one of ${STAGE_TYPES.join(', ')}, got ${describe(text)}${guess}`;
}
