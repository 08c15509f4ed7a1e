/** What a deployed node is started with: its variables and its seeds. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { environmentScript } from '../../src/provision/env-file.ts';
import { launcherScript, seedsOf } from '../../src/provision/launcher.ts';
import { readNodeProcess, stopSignalOf } from '../../src/provision/node-process.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

/** Installs the shell script `program` as a node, and returns a function that launches it. */
function installed(t: ExecutionContext, program: string, files: Record<string, string>) {
  const dir = join(tmpDir(t), "the node's $dir");
  mkdirSync(join(dir, 'versions', 'v'), { recursive: true });
  writeFileSync(join(dir, 'versions', 'v', 'rainstorm'), `#!/bin/sh\n${program}`, { mode: 0o700 });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(dir, name), text);
  const input = `exec 3>&1\n${launcherScript({ dir, version: 'v', args: ['node'] })}`;
  return (shell = 'sh') => execFileSync(shell, { input, encoding: 'utf8' });
}

const ASSIGNMENTS = [
  ['A=$HOME `id` %n \\n it\'s "x" #y=é\u2028\\', 'A=$HOME `id` %n \\n it\'s "x" #y=é\u2028\\'],
  ['  export B = padded \t', 'B=padded'],
  ["C=' two\n# \\lines\n' # comment", 'C= two\n# \\lines\n'],
  [String.raw`D="\"\\\$ \n '"`, String.raw`D="\$ \n '`],
  ['E=first\n\n# comment\nE=', 'E='],
  ['seeds=mine', 'seeds=mine'],
  ['PATH=/nowhere', 'PATH=/nowhere'],
];

test('a node gets the values of an env file unchanged, with any line ends and shell', (t) => {
  const text = `\uFEFF${ASSIGNMENTS.map(([line]) => line).join('\n')}`;
  const [script, ...others] = ['\n', '\r\n', '\r'].map((end) =>
    environmentScript(Buffer.from(text.replaceAll('\n', end)), 'env'),
  );
  t.deepEqual(others, [script, script]);
  const launch = installed(t, '/usr/bin/env -0 >&3', { 'node.env': script, 'node.seeds': '' });
  for (const shell of ['sh', 'bash']) {
    const variables = launch(shell).split('\0');
    for (const [, wanted] of ASSIGNMENTS) t.true(variables.includes(wanted), wanted);
  }
});

test('an invalid env file is refused without showing its text', (t) => {
  const refusals: [string, RegExp][] = [
    ['A="1\n2"\nhunter2', /line 3 is not an assignment/],
    ['A="hunter2\nB="x"', /line 1 has an unclosed quote/],
    ["A='hunter2'#x", /text after the closing quote/],
    ['UID=hunter2', /the shell reserves/],
    ['A=hunter2\0', /not UTF-8/],
    ['A=hunter2\xe9', /not UTF-8/],
    [`A=${'hunter2'.repeat(20_000)}`, /longer than/],
  ];
  for (const [text, message] of refusals) {
    const error = t.throws(() => environmentScript(Buffer.from(text, 'latin1'), 'env'), {
      message,
    });
    t.notRegex(error.message, /hunter2/);
  }
});

test('the first node begins a cluster only once, and then joins the others', (t) => {
  const launch = installed(t, 'echo "$@" >&3', { 'node.first': '', 'node.seeds': 'b:1,c:1\n' });
  t.deepEqual([launch(), launch()], ['node\n', 'node --join b:1,c:1\n']);
});

test('a node forgets a seed only when all of its hosts are known', (t) => {
  t.deepEqual(seedsOf('a', ['a', 'b'], ['c']), ['b']);
  t.deepEqual(seedsOf('a', ['a', 'b', null], ['b', 'c']), ['b', 'c']);
  t.deepEqual(seedsOf('a', ['a'], ['b']), ['b']);
});

test('a node gets SIGTERM only if it is known to stay a member', (t) => {
  const node = readNodeProcess(new Map([['node', 'running']]));
  t.is(node && stopSignalOf(node.staysMember), 'KILL');
});
