/** The examples of the README and the manual that need no server. */
import test from 'ava';
import { Turns } from '../crash/turns.ts';
import { checkPage, pagesWithExamples } from './check-page.ts';
import { problemsOf, stepsOf } from './examples.ts';
import { needsServer } from './pages.ts';

/** All pages at once would starve each other's commands. */
const turns = new Turns(2);

for (const { title, markdown } of pagesWithExamples) {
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

test('a code fragment that no test would run is refused', (t) => {
  t.throws(() => stepsOf('For example:\n\n```python\nx = 1\n```\n'), { message: /not tested/ });
});
