/** Prepares the stderr of a process that did not start for an error message. */
import { quoteTrace } from './stderr-tail.ts';

/** A frame of a Python traceback in our own package: the line with its file, and its lines of source. */
const PACKAGE_FRAME = String.raw`  File ".*/(?:packages|operators)/rainstorm/.*\n(?:    .*\n)*`;
/** Such frames at the end of a traceback, just before the exception's message. */
const LAST_PACKAGE_FRAMES = new RegExp(String.raw`^(?:${PACKAGE_FRAME})+(?=\S)`, 'gm');

/**
 * If the package has refused a call, the user needs only that call and the message. An exception that does
 * not come from a `raise` statement may be a bug of ours, so it keeps its frames.
 */
function withoutPackageFrames(stderr: string): string {
  return stderr.replace(LAST_PACKAGE_FRAMES, (frames) => {
    const innermost = frames.slice(frames.lastIndexOf('  File "'));
    return innermost.includes('\n    raise ') ? '' : frames;
  });
}

/**
 * The end of `stderr`, with a hint if the script shadows a module. A script called `json.py` is what `import json`
 * finds, also in Python's own modules, which then fail in ways that do not name the cause.
 */
export function startTrace(stderr: string, script: string): string {
  const quoted = quoteTrace(withoutPackageFrames(stderr));
  const name = /^\w+(?=\.py$)/.exec(script)?.[0];
  if (name === undefined) return quoted;
  const isImported = new RegExp(`File ".*[\\\\/]${name}\\.py", line \\d+, in <module>`, 'g');
  const runs = stderr.match(isImported)?.length ?? 0;
  const hint = `\n${script} shadows the Python module ${name}; rename the file`;
  return runs > 1 ? `${quoted}${hint}` : quoted;
}
