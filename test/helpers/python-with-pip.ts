import { execFileSync, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { quote } from 'shell-quote';

const PRINT_INTERPRETER = 'import sys; print(sys._base_executable)';
const PRINT_PIP = 'import pip; print(pip.__path__[0])';

/**
 * Creates a Python in `folder` that has a link to the machine's pip, and whose `-m venv` creates such links too.
 * Installing pip would take seconds for each environment. Returns its path, or `python3` if the machine has no pip.
 */
export function pythonWithPip(folder: string): string {
  const interpreter = execFileSync('python3', ['-c', PRINT_INTERPRETER]).toString().trim();
  const pip = spawnSync(interpreter, ['-c', PRINT_PIP], { encoding: 'utf8' });
  if (pip.status !== 0) return 'python3';
  // With `exec -a`, Python takes the script for its executable.
  const script = `#!/usr/bin/env bash
set -e
python=${quote([interpreter])}
[[ "$1 $2" == '-m venv' ]] || exec -a "$0" "$python" "$@"
"$python" -m venv --without-pip "$3"
ln -s ${quote([pip.stdout.trim()])} "$3"/lib/*/site-packages/
`;
  execFileSync('bash', ['-c', script, 'python', '-m', 'venv', folder]);
  const path = join(folder, 'bin', 'python-with-pip');
  writeFileSync(path, script, { mode: 0o755 });
  return path;
}
