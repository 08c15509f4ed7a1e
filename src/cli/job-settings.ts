/** `--args`, `--env`, `--param`, `--refresh`, `--on-gap` and `--freshness`. */
import { fault } from '../core/index.ts';
import {
  checkedFreshness,
  type GapChoice,
  isSecretName,
  type JobSettings,
  NO_ARGUMENTS_VARIABLE,
  REFRESH_MODES,
  refusePassword,
  splitShellWords,
} from '../job/index.ts';
import type { Flags } from './options.ts';

/** `NAME:=VALUE` declares that the value is no secret, whatever its name. */
const VARIABLE = /^([A-Za-z_]\w*)(?:(:?=)(.*))?$/s;
const PARAMETER = /^([\p{L}\p{N}_]+)=(.*)$/su;

/** Null if neither option is given. @throws USAGE, URL_PASSWORD */
export function settingsOf({ args, env }: Pick<Flags, 'args' | 'env'>): JobSettings | null {
  if (args === undefined && env === undefined) return null;
  const variables = env === undefined ? {} : variablesOf(env);
  return {
    ...(args !== undefined && { args: argumentsOf(args) }),
    ...variables,
    ...(args === '' && { env: { ...variables.env, [NO_ARGUMENTS_VARIABLE]: 'given' } }),
  };
}

/** @throws USAGE */
export function freshnessOf({ freshness }: Pick<Flags, 'freshness'>): { freshnessMs?: number } {
  return freshness === undefined ? {} : { freshnessMs: checkedFreshness(freshness, '--freshness') };
}

/** @throws USAGE */
export function gapChoiceOf({ onGap }: Pick<Flags, 'onGap'>): { onGap?: GapChoice } {
  if (onGap === undefined) return {};
  if (onGap === 'fail' || onGap === 'skip') return { onGap };
  throw usage(`--on-gap must be fail or skip, not '${onGap}'`);
}

/** @throws USAGE */
export function refreshOf(flags: Partial<Pick<Flags, 'refresh'>>): Pick<JobSettings, 'refresh'> {
  if (flags.refresh === undefined) return {};
  const refresh = REFRESH_MODES.find((mode) => mode === flags.refresh);
  if (refresh !== undefined) return { refresh };
  throw usage(`--refresh must be auto, engine or server, not '${flags.refresh}'`);
}

/** Sorted, so that their order does not make another job. @throws USAGE, URL_PASSWORD */
export function paramsOf(
  flags: Partial<Pick<Flags, 'param' | 'dropParam'>>,
): Pick<JobSettings, 'params'> {
  const { param = [], dropParam = [] } = flags;
  const params = new Map<string, string | null>(
    dropParam.map((name) => [name.toLowerCase(), null]),
  );
  for (const text of param) {
    const [, name, value] = PARAMETER.exec(text) ?? [];
    if (name === undefined) throw usage('--param must be NAME=VALUE, as in --param city=Oslo');
    if (params.has(name.toLowerCase())) throw usage(`--param ${name} is given twice; pass it once`);
    for (const word of value.split('"')) refusePassword(word);
    params.set(name.toLowerCase(), value);
  }
  return params.size === 0 ? {} : { params: Object.fromEntries([...params].sort()) };
}

function argumentsOf(text: string): string[] {
  const split = splitShellWords(text);
  if (split.kind === 'refused') throw usage(`cannot split --args: ${split.reason}`);
  for (const word of split.words) refusePassword(word.replace(/^--?[\w-]+=/, ''));
  return split.words;
}

function variablesOf(given: readonly string[]): JobSettings {
  const variables = new Map<string, string | undefined>();
  for (const text of given) {
    const [, name, sign, value] = VARIABLE.exec(text) ?? [];
    if (name === undefined) throw usage('--env must be NAME or NAME=VALUE, as in --env REGION=eu');
    if (name.startsWith('RAINSTORM_')) throw usage(`--env cannot set ${name}, which is reserved`);
    if (variables.has(name)) throw usage(`--env ${name} is given twice; pass it once`);
    if (sign === '=' && isSecretName(name)) {
      throw usage(
        `--env ${name}=... would store a secret with the job; set the variable wherever the job runs, and pass --env ${name}, or write --env ${name}:=VALUE if it is no secret`,
      );
    }
    if (value !== undefined) refusePassword(value);
    variables.set(name, value);
  }
  const all = [...variables];
  return {
    env: Object.fromEntries(
      all.flatMap(([name, value]) => (value === undefined ? [] : [[name, value]])),
    ),
    envFrom: all.flatMap(([name, value]) => (value === undefined ? [name] : [])),
  };
}

function usage(problem: string): Error {
  return fault('USAGE', { problem });
}
