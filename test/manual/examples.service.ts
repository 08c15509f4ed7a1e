/** The examples of the README and the manual print what the pages say. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import test, { type ExecutionContext } from 'ava';
import { readPage } from '../../src/manual/index.ts';
import { Turns } from '../crash/turns.ts';
import { testUnless } from '../helpers/skip.ts';
import { problemsOf, stepsOf } from './examples.ts';
import { examples, LAKE_RECIPE, POSTGRES_STEP, pages, readme, TIME_RECIPES } from './pages.ts';
import { missingServer, withServers } from './servers.ts';

/** The ports on which examples listen, which something else on this machine may be using. */
const EXAMPLE_PORTS = /\b707[1-3]\b/g;
/** All pages at once would starve each other's commands. */
const turns = new Turns(2);

async function withFreePorts(markdown: string): Promise<string> {
  const ports = [...new Set(markdown.match(EXAMPLE_PORTS))];
  const servers = ports.map(() => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const free = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return markdown.replace(EXAMPLE_PORTS, (port) => String(free[ports.indexOf(port)]));
}

/** Starts the servers that the commands of a page name, and runs the page against them. */
async function checkPage(t: ExecutionContext, markdown: string): Promise<void> {
  await turns.take(t);
  const { text, variables } = await withServers(t, await withFreePorts(markdown));
  const steps = stepsOf(text);
  t.is(steps.at(-1)?.kind, 'command', 'the last file is never used');
  t.deepEqual(await problemsOf(t, steps, variables), []);
}

for (const { path, text } of [readme, examples, ...pages]) {
  const own = text.replace(LAKE_RECIPE, '').replace(TIME_RECIPES, '');
  const markdown = path.endsWith('/tutorial.md') ? own.replace(POSTGRES_STEP, '') : own;
  if (stepsOf(markdown).length === 0) continue;
  const title = `the examples of ${path} print what the page shows`;
  testUnless(missingServer(markdown), title, (t) => checkPage(t, markdown));
}

const tutorial = readPage('tutorial');
testUnless(missingServer(tutorial), 'the tutorial works with PostgreSQL too', (t) => {
  t.regex(tutorial, POSTGRES_STEP);
  return checkPage(t, tutorial);
});

test('an example with wrong output or a failing command is reported', async (t) => {
  const session = ['$ cat a.txt', 'o...e', '$ cat a.txt', 'two', '$ cat a.txt', '$ false'];
  const page = ['Save `a.txt`:', '', '```text', 'one', '```', '', '```console', ...session, '```'];
  t.deepEqual(await problemsOf(t, stepsOf(page.join('\n'))), [
    '$ cat a.txt\nexit code 0, stdout:\none\nstderr:\n',
    '$ cat a.txt\nexit code 0, stdout:\none\nstderr:\n',
    '$ false\nexit code 1, stdout:\nstderr:\n',
  ]);
});

test('a code fragment that no test would run is refused', (t) => {
  t.throws(() => stepsOf('For example:\n\n```python\nx = 1\n```\n'), { message: /not tested/ });
});
