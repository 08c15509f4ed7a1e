/** The commands that fill a virtual environment. Each function resolves with the reason of a failure, or null. */
import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { delimiter, isAbsolute, join } from 'node:path';
import type { Dependencies } from './dependencies.ts';
import type { HostEnvironment } from './environment.ts';

/** Runs a command, with `settings` as defaults for its environment. */
export type RunStep = (
  argv: readonly string[],
  settings?: Readonly<Record<string, string>>,
) => Promise<string | null>;

interface Target {
  readonly python: string;
  readonly home: string;
  readonly host: HostEnvironment;
  readonly run: RunStep;
}

/** Creates an environment that falls back on the packages of its interpreter, even if that is in an environment too. */
const CREATE_LAYER = `import glob, importlib.util, site, sys, venv
home, installer = sys.argv[1:]
venv.create(home, symlinks=True, with_pip=installer == 'pip' and not importlib.util.find_spec('pip'))
below = [site.getusersitepackages()] * bool(site.ENABLE_USER_SITE) + site.getsitepackages()
with open(glob.glob(glob.escape(home) + '/lib/*/site-packages')[0] + '/below.pth', 'w') as file:
    file.writelines(f'import site; site.addsitedir({ascii(path)})\\n' for path in below)
`;

export async function installRequirements(file: string, target: Target): Promise<string | null> {
  const { python, home, run } = target;
  return (await run([python, '-m', 'venv', home])) ?? run([...pip(home), '--requirement', file]);
}

export async function installDependencies(
  { packages, constraints, options }: Dependencies,
  { python, home, host, run }: Target,
): Promise<string | null> {
  const uv = findUv(host);
  // The working directory is the project, whose modules must not hide the standard library.
  const create = [python, '-c', `import sys; del sys.path[0]\n${CREATE_LAYER}`];
  const failure = await run([...create, home, uv === null ? 'pip' : 'uv']);
  if (failure !== null) return failure;
  const locked = join(home, 'constraints.txt');
  await writeFile(locked, constraints.map((line) => `${line}\n`).join(''));
  const words = [...options, ...(constraints.length > 0 ? ['-c', locked] : []), '--', ...packages];
  if (uv === null) return run([...pip(home), ...words]);
  const isOffline = /^(?:1|true|yes|on)$/i.test(host.PIP_NO_INDEX ?? '');
  const offline = isOffline && !options.includes('--no-index') ? ['--no-index'] : [];
  const install = [uv, 'pip', 'install', '--quiet', '--compile-bytecode'];
  const into = `--python=${join(home, 'bin', 'python')}`;
  const reason = await run([...install, into, ...offline, ...words], uvSettings(host));
  if (reason === null) return null;
  // Unlike uv, pip sees the interpreter's own packages, which may be all that a machine without an index needs.
  return (await run([...pip(home), '--no-index', ...words])) === null ? null : reason;
}

function pip(home: string): string[] {
  const program = [join(home, 'bin', 'python'), '-m', 'pip', '--disable-pip-version-check'];
  return [...program, 'install', '--no-input', '--quiet'];
}

function findUv({ PATH = '' }: HostEnvironment): string | null {
  const places = PATH.split(delimiter).map((folder) => join(folder, 'uv'));
  return places.find((path) => isAbsolute(path) && existsSync(path)) ?? null;
}

/** uv ignores the variables that point pip at a private index or a folder of wheels. */
function uvSettings(host: HostEnvironment): Record<string, string> {
  const settings = Object.entries({
    UV_INDEX_URL: host.PIP_INDEX_URL,
    UV_EXTRA_INDEX_URL: host.PIP_EXTRA_INDEX_URL,
    UV_FIND_LINKS: host.PIP_FIND_LINKS?.trim().replaceAll(/\s+/g, ','),
    SSL_CERT_FILE: host.PIP_CERT,
  });
  return Object.fromEntries(settings.flatMap(([name, value]) => (value ? [[name, value]] : [])));
}
