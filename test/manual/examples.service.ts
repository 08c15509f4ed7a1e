/** The examples of the manual that need a server. */
import test from 'ava';
import { readPage } from '../../src/manual/index.ts';
import { testUnless } from '../helpers/skip.ts';
import { checkPage, pagesWithExamples } from './check-page.ts';
import { needsServer, POSTGRES_STEP } from './pages.ts';
import { missingServer, removeBroker, withServers } from './servers.ts';

test.after.always(removeBroker);

for (const { title, markdown } of pagesWithExamples) {
  if (!needsServer(markdown)) continue;
  testUnless(
    missingServer(markdown),
    title,
    async (t) => {
      const { text, variables } = await withServers(t, markdown);
      await checkPage(t, text, variables);
    },
    { isSerial: true },
  );
}

test('the tutorial has an optional step that needs a server', (t) => {
  const tutorial = readPage('tutorial');
  t.true(needsServer(tutorial));
  t.false(needsServer(tutorial.replace(POSTGRES_STEP, '')));
});
