/**
 * A script called `json.py` is what `import json` finds, also in the modules of Python and of the package. They then fail
 * in ways that do not name the cause.
 */
import { quoteTrace } from './stderr-tail.ts';

/** The end of the stderr of a process that did not start, with that cause where it shows. */
export function startTrace(stderr: string, script: string): string {
  const quoted = quoteTrace(stderr);
  const name = /^\w+(?=\.py$)/.exec(script)?.[0];
  if (name === undefined) return quoted;
  const isImported = new RegExp(`File ".*[\\\\/]${name}\\.py", line \\d+, in <module>`, 'g');
  const runs = stderr.match(isImported)?.length ?? 0;
  const hint = `\n${script} shadows the Python module ${name}; rename the file`;
  return runs > 1 ? `${quoted}${hint}` : quoted;
}
