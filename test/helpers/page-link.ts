/** The link to a web UI whose command has no terminal. */
import { execFileSync } from 'node:child_process';
import { parse } from 'shell-quote';

export const PAGE_NOTICE = /Open (http\S+#)TOKEN, with the token that `rainstorm (.+)` prints\n/;

/** Runs the command that `stderr` names with the executable `rainstorm`, as a reader of the log would. */
export function linkIn(stderr: string, [command, ...args]: readonly string[]): string {
  const [, address, words] = PAGE_NOTICE.exec(stderr) ?? [];
  const token = execFileSync(command, [...args, ...parse(words).map(String)], { encoding: 'utf8' });
  return address + token.trim();
}
