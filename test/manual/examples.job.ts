/** The examples of the README and the manual that need no server. */
import test from 'ava';
import { readPage } from '../../src/manual/index.ts';
import { Turns } from '../crash/turns.ts';
import { scaled } from '../helpers/soak.ts';
import { checkPage, pagesWithExamples } from './check-page.ts';
import { problemsOf, stepsOf } from './examples.ts';
import { needsServer, POSTGRES_STEP } from './pages.ts';

/** All pages at once would starve each other's commands. */
const turns = new Turns(2);

/** It repeats the commands of the whole tutorial, which `examples.service.ts` runs. */
const shortTutorial = {
  title: 'the tutorial works without PostgreSQL too',
  markdown: readPage('tutorial').replace(POSTGRES_STEP, ''),
};

for (const { title, markdown } of [...pagesWithExamples, ...scaled([], [shortTutorial])]) {
  if (needsServer(markdown)) continue;
  test(title, async (t) => {
    await turns.take(t);
    await checkPage(t, markdown);
  });
}

test('an example with wrong output or a failing command is reported', async (t) => {
  const session = ['$ cat a.txt', 'o...e', '$ cat a.txt', 'two', '$ cat a.txt', '$ false'];
  const page = ['Save `a.txt`:', '', '```text', 'one', '```', '', '```console', ...session, '```'];
  t.deepEqual(await problemsOf(t, stepsOf(page.join('\n'))), [
    '$ cat a.txt\nexit code 0, stdout:\none\nstderr:\n',
    '$ cat a.txt\nexit code 0, stdout:\none\nstderr:\n',
    '$ false\nexit code 1, stdout:\nstderr:\n',
  ]);
});

test('an example can omit lines, wait for a result, and show an error', async (t) => {
  const problems = (...session: string[]) =>
    problemsOf(t, stepsOf(['```console', ...session, '```'].join('\n')));
  const count = '$ echo [$((++n))]; seq 3  # after a moment';
  const error = '$ (echo no >&2; exit 2)  # exits with';
  t.deepEqual(await problems(count, '[2...', '...', '3', `${error} 2`, 'no'), []);
  t.deepEqual(await problems('$ seq 3', '...', '2', `${error} 1`, 'no'), [
    '$ seq 3\nexit code 0, stdout:\n1\n2\n3\nstderr:\n',
    `${error} 1\nexit code 2, stdout:\nno\nstderr:\n`,
  ]);
});

test('a code fragment that no test would run is refused', (t) => {
  t.throws(() => stepsOf('For example:\n\n```python\nx = 1\n```\n'), { message: /not tested/ });
});
