/**
 * What the first process of a container owes to the others: orphans become its children, and stay as
 * zombies until it waits for them. Node waits for nobody but those whom it has started. So the program
 * gives its place to the shell, which waits for everybody, and runs as the shell's child.
 *
 * P1 Where process 1 is another, or there is no shell, nothing happens.
 * P2 Signals are passed on; the end of the child, with its exit code, is the end of the container.
 * P3 Ctrl-C on a terminal reaches the child by itself: passed on, it would count as the second one.
 * P4 A `wait` that a signal ended says nothing of the child: it is asked again.
 */
import { accessSync, constants } from 'node:fs';
import process from 'node:process';
import { isSea } from 'node:sea';

const SHELL = '/bin/sh';

/** Runs `"$@"`; descriptor 3 is there because a shell takes stdin from what runs beside it. */
const INIT = `
exec 3<&0
"$@" <&3 3<&- &
child=$!
exec 3<&-
for name in TERM HUP QUIT USR1 USR2; do trap "kill -$name $child 2>/dev/null" $name; done
if [ -t 0 ]; then trap : INT; else trap "kill -INT $child 2>/dev/null" INT; fi
wait $child
code=$?
while kill -0 $child 2>/dev/null; do
  wait $child
  code=$?
done
wait $child 2>/dev/null
last=$?
[ $last = 127 ] || code=$last
exit $code
`;

/** Call it before anything else: what this process has begun is lost. */
export function leaveFirstProcess(): void {
  if (process.pid !== 1 || !hasShell() || process.execve === undefined) return;
  const command = [...ownCommand(), ...process.argv.slice(2)];
  process.execve(SHELL, [SHELL, '-c', INIT, 'rainstorm', ...command], process.env);
}

/** The words that start this program again. */
export function ownCommand(): string[] {
  return [process.execPath, ...(isSea() ? [] : [...process.execArgv, process.argv[1]])];
}

function hasShell(): boolean {
  try {
    accessSync(SHELL, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
