/** The pages that have examples, and the check that those print what the page shows. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import type { ExecutionContext } from 'ava';
import { problemsOf, stepsOf } from './examples.ts';
import { examples, LAKES_PAGE, pages, readme, TIME_RECIPES } from './pages.ts';

/** The ports on which examples listen, which something else on this machine may be using. */
const EXAMPLE_PORTS = /\b707[1-3]\b/g;

/** Each is without the sections that have tests of their own. */
export const pagesWithExamples = [readme, examples, ...pages].flatMap(({ path, text }) => {
  const markdown = text.replace(LAKES_PAGE, '').replace(TIME_RECIPES, '');
  const title = `the examples of ${path} print what the page shows`;
  return stepsOf(markdown).length === 0 ? [] : [{ title, markdown }];
});

async function withFreePorts(markdown: string): Promise<string> {
  const ports = [...new Set(markdown.match(EXAMPLE_PORTS))];
  const servers = ports.map(() => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const free = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return markdown.replace(EXAMPLE_PORTS, (port) => String(free[ports.indexOf(port)]));
}

export async function checkPage(
  t: ExecutionContext,
  markdown: string,
  variables: Readonly<Record<string, string>> = {},
): Promise<void> {
  const steps = stepsOf(await withFreePorts(markdown));
  t.is(steps.at(-1)?.kind, 'command', 'the last file is never used');
  t.deepEqual(await problemsOf(t, steps, variables), []);
}
