/** What to say of a script that ended because something was not where it looked for it. */
import { isAbsolute } from 'node:path';
import type { OperatorCommand } from '../types.ts';

const NO_FILE = /^FileNotFoundError: .*: '([^']+)'$/m;
const NO_VARIABLE = /\bos(?:\.py|>)", line \d+, in __getitem__\n[\s\S]*^KeyError: '(\w+)'$/m;

/** In parentheses behind the words how it ended; empty where its own message says enough. */
export function becauseOf(
  { isBrought = false, cwd }: Pick<OperatorCommand, 'isBrought' | 'cwd'>,
  said: string,
): string {
  const variable = NO_VARIABLE.exec(said)?.[1];
  if (variable !== undefined) {
    const remedy = isBrought
      ? '; on a cluster, pass it with --env, or set it under `env:` in a job file'
      : '';
    return ` (the environment variable ${variable} is not set${remedy})`;
  }
  const file = NO_FILE.exec(said)?.[1];
  if (file === undefined || (isAbsolute(file) && !isBrought)) return '';
  const where = isBrought
    ? '; it was not uploaded: list it under `include` in [tool.rainstorm] of pyproject.toml, or under `files:` in a job file, and open it relative to os.path.dirname(__file__)'
    : cwd === ''
      ? ' in its private working directory; open it relative to os.path.dirname(__file__)'
      : ` in ${cwd}`;
  return ` (there is no ${file}${where})`;
}
