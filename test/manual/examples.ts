/**
 * Runs the examples of a Markdown page in one empty folder and one shell, as a reader would.
 *
 * 1. A code block is a file if the paragraph before it ends with the file's name in backticks and a colon.
 * 2. A `console` block holds commands after `$ `, each followed by its stdout. There, `...` matches any part of a
 *    line, and a line of only `...` matches any number of lines. A command continues after a trailing backslash.
 *    Each must exit with 0, unless it ends with `# exits with N`: then its stderr is shown too.
 *    One that ends with `# after a moment` (in the manuals of releases, `# live`) reads the results of a running
 *    job, and is repeated until it prints what is shown.
 * 3. An `sh` block is not run, because it needs other machines, changes this one or does not end.
 *    `shell-blocks.test.ts` checks its commands instead.
 * 4. `text` blocks are diagrams and fragments. Any other block is an error: examples are complete.
 * 5. A page that exports the URL of a database, broker, schema registry or object store gets its own (`servers.ts`).
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { quote } from 'shell-quote';
import { parseBlocks } from '../../src/manual/index.ts';
import { rainstormCommand, startProcess } from '../helpers/processes.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

export type Step =
  | { readonly kind: 'file'; readonly name: string; readonly text: string }
  | { readonly kind: 'command'; readonly line: string; readonly expected: string };

const FILE_NAME = /`([\w.-]+\.\w+)`:$/;
const NOT_RUN = ['sh', 'text'];
export const LIVE = / +# (?:after a moment|live)$/;
export const FAILING = / +# exits with (\d+)$/;
/** Only a failing example waits this long. The page then ends, because later commands could wait for ever. */
const LIVE_SECONDS = 120;
/** A repeated command is often a whole query, which competes with the job that it waits for. */
const LIVE_PAUSE_SECONDS = 2;
/** A page may start twenty jobs, on a busy machine. */
const PAGE_MS = 600_000;
const COMMAND = /^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)/gm;

/** @throws Error for a code block that is neither a file, a session nor exempt */
export function stepsOf(markdown: string): Step[] {
  const blocks = parseBlocks(markdown);
  return blocks.flatMap((block, i): Step[] => {
    if (block.kind !== 'code') return [];
    if (block.language === 'console' && block.text.startsWith('$ ')) {
      const commands = [...block.text.matchAll(COMMAND)];
      return commands.map(([, line, expected]) => ({ kind: 'command', line, expected }));
    }
    if (block.language === 'sh') return [];
    const before = blocks[i - 1];
    const name = before?.kind === 'paragraph' ? FILE_NAME.exec(before.text)?.[1] : undefined;
    if (name !== undefined) return [{ kind: 'file', name, text: block.text }];
    if (NOT_RUN.includes(block.language)) return [];
    throw new Error(
      `this example is not tested; name its file or make it a session:\n${block.text}`,
    );
  });
}

/** Runs the steps in order, and describes each command that failed or printed something else. */
export async function problemsOf(
  t: ExecutionContext,
  steps: readonly Step[],
  variables: Readonly<Record<string, string>> = {},
): Promise<string[]> {
  const dir = tmpDir(t);
  const [bin, cwd] = [join(dir, 'bin'), join(dir, 'work')];
  for (const folder of [bin, cwd]) mkdirSync(folder);
  const launcher = `#!/bin/sh\nexec ${quote(rainstormCommand())} "$@"\n`;
  writeFileSync(join(bin, 'rainstorm'), launcher, { mode: 0o755 });
  const pathOf = (step: number, part: string): string => join(dir, `${step}.${part}`);
  const script = steps.map((step, i) => {
    const [stdout, stderr, code] = ['stdout', 'stderr', 'code'].map((p) => quote([pathOf(i, p)]));
    if (step.kind === 'file')
      return `cat > ${step.name} <<'END_OF_EXAMPLE'\n${step.text}END_OF_EXAMPLE`;
    const merge = FAILING.test(step.line) ? ' 2>&1' : '';
    const once = `{\n${step.line}\n} > ${stdout} 2> ${stderr}${merge}; echo $? > ${code}`;
    if (!LIVE.test(step.line)) return once;
    writeFileSync(pathOf(i, 'pattern'), patternOf(step.expected));
    // The dot preserves the last line end, which the shell would drop.
    const differs = `! [[ $(cat ${stdout}; echo .) =~ ^$(cat ${quote([pathOf(i, 'pattern')])}; echo '[.]')$ ]]`;
    const giveUp = `{ echo ${quote([step.line])}; cat ${stdout} ${quote([dir])}/*.stderr; } >&2; exit 1`;
    return `SECONDS=0; while ${once}; ${differs}; do ((SECONDS < ${LIVE_SECONDS})) || { ${giveUp}; }; sleep ${LIVE_PAUSE_SECONDS}; done`;
  });
  writeFileSync(join(dir, 'page.sh'), `${script.join('\n')}\n`);
  const PATH = [bin, variables.PATH ?? process.env.PATH].join(delimiter);
  const env = { ...variables, PATH, AWS_EC2_METADATA_DISABLED: 'true' };
  const ended = await startProcess(t, ['bash', join(dir, 'page.sh')], {
    cwd,
    env,
    deadlineMs: PAGE_MS,
  }).ended;
  if (ended.code !== 0)
    return [`the shell ended with ${ended.code ?? ended.signal}: ${ended.stderr}`];
  return steps.flatMap((step, i) => {
    if (step.kind === 'file') return [];
    const read = (part: string): string => readFileSync(pathOf(i, part), 'utf8');
    const [code, stdout] = [Number(read('code')), read('stdout')];
    const expectedCode = Number(FAILING.exec(step.line)?.[1] ?? 0);
    const isShown = new RegExp(`^${patternOf(step.expected)}$`).test(stdout);
    if (code === expectedCode && isShown) return [];
    return [`$ ${step.line}\nexit code ${code}, stdout:\n${stdout}stderr:\n${read('stderr')}`];
  });
}

/** A regular expression that both JavaScript and Bash can read. */
function patternOf(expected: string): string {
  const patterns = expected.split(/(?<=\n)/).map((line) => {
    if (line === '...\n') return '([^\n]*\n)*';
    const parts = line.split('...').map((part) => part.replace(/[\\^$.*+?()[{|]/g, '\\$&'));
    return parts.join('[^\n]*');
  });
  return patterns.join('');
}
