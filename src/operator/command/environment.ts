/**
 * What an operator may see of the host's environment.
 *
 * 1. Of a node only names on the list pass: a secret in its environment never reaches a stranger's
 *    script because nobody excluded it. Who runs a script on his own machine gives it all that Python alone would have
 *    given it, such as proxies and keys, except what changes how it prints.
 * 2. What the job file gives is passed as given, except `RAINSTORM_*`, which is ours.
 * 3. Python's `hash()` must agree across the tasks and restarts of a job, so its seed is fixed unless the user sets one.
 *    Every operator gets it, because any program may start Python.
 */

/** Found on a node and passed on. `PYTHON*` switches that change what a script prints are not. */
const PASSED: ReadonlySet<string> = new Set([
  'PATH',
  'HOME',
  'USER',
  'LOGNAME',
  'LANG',
  'LANGUAGE',
  'TZ',
  'TMPDIR',
  'LD_LIBRARY_PATH',
  'VIRTUAL_ENV',
  'PYENV_VERSION',
  'PYTHONPATH',
  'PYTHONHOME',
  'PYTHONUSERBASE',
  'PYTHONNOUSERSITE',
  'PYTHONHASHSEED',
  'PYTHONWARNINGS',
  'PYTHONUTF8',
  'PYTHONMALLOC',
]);

/** Variables by which pip and uv find packages. */
const FOR_PIP =
  /^(?:(?:PIP|UV)_\w+|(?:https?|no|all)_proxy|SSL_CERT_(?:FILE|DIR)|REQUESTS_CA_BUNDLE)$/i;

/** Of these only the ones above pass, also to the scripts of the person who runs them. */
const FOR_PROGRAMS =
  /^(?:PYTHON|NODE_(?:OPTIONS|CHANNEL_\w+|UNIQUE_ID|V8_COVERAGE)$|RAINSTORM_|(?:FORCE_COLOR|CLICOLOR_FORCE|SHLVL|_)$)/;

/** Variables by name; `process.env` is one. */
export type HostEnvironment = Readonly<Record<string, string | undefined>>;

/** The environment of an operator: the allowed part of `host`, then `added`. */
export function operatorEnvironment(
  host: HostEnvironment,
  added: Readonly<Record<string, string>> = {},
): Record<string, string> {
  // Stdin is a socket: without a level, `bash -c` believes in rshd and runs ~/.bashrc.
  const result: Record<string, string> = { SHLVL: '1' };
  for (const [name, value] of Object.entries(host)) {
    if (value !== undefined && isListed(name)) result[name] = value;
  }
  for (const [name, value] of Object.entries(added)) {
    if (!name.startsWith('RAINSTORM_')) result[name] = value;
  }
  result.PYTHONHASHSEED ||= '0'; // Python treats an empty value as unset
  return result;
}

/** The same for an operator of the person whose environment `host` is. */
export function ownEnvironment(
  host: HostEnvironment,
  added?: Readonly<Record<string, string>>,
): Record<string, string> {
  const own = Object.entries(host).filter(([name]) => !isListed(name) && !FOR_PROGRAMS.test(name));
  return { ...Object.fromEntries(own.filter(isSet)), ...operatorEnvironment(host, added) };
}

function isListed(name: string): boolean {
  return PASSED.has(name) || name.startsWith('LC_');
}

function isSet(variable: [string, string | undefined]): variable is [string, string] {
  return variable[1] !== undefined;
}

export function forPip(host: HostEnvironment): Record<string, string> {
  const result: Record<string, string> = {};
  for (const [name, value] of Object.entries(host)) {
    if (value !== undefined && FOR_PIP.test(name)) result[name] = value;
  }
  return result;
}

/** What another process needs of `host` to run operators as this one would. */
export function lentEnvironment(host: HostEnvironment): Record<string, string> {
  const { PYTHON: python } = host;
  const chosen = python === undefined ? {} : { PYTHON: python };
  return { ...ownEnvironment(host), ...forPip(host), ...chosen };
}
