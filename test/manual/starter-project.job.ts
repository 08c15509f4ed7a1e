/** `rainstorm init --sql` writes the project of the tutorial. */
import { join } from 'node:path';
import test from 'ava';
import { sqlProject } from '../../src/cli/starter-project.ts';
import { readPage } from '../../src/manual/index.ts';
import { projectRoot } from '../helpers/processes.ts';
import { problemsOf, stepsOf } from './examples.ts';

test('the SQL project has the files of the tutorial', (t) => {
  const shown = stepsOf(readPage('tutorial')).filter((step) => step.kind === 'file');
  t.is(shown.length, 3);
  t.like(sqlProject('shop').files, Object.fromEntries(shown.map(({ name, text }) => [name, text])));
});

test('the test of the SQL project passes, and fails for a wrong query', async (t) => {
  const check = (folder: string): string =>
    `mkdir ${folder}; python3 -c "from tests.test_shop import *; test_only_paid_orders_count(Path('${folder}').resolve())"`;
  const page = `\`\`\`console
$ rainstorm init shop --sql
created pyproject.toml, shop.sql, sites.py, tests/test_shop.py, orders.csv, .gitignore
try it with: cd shop && pytest && rainstorm run shop.sql ...
$ cd shop
$ ${check('first')}
$ sed -i "s/ WHERE status = 'paid'//" shop.sql
$ ${check('second')} 2>&1 | tail -n 1
AssertionError
\`\`\`
`;
  const env = { PYTHONPATH: join(projectRoot, 'operators') };
  t.deepEqual(await problemsOf(t, stepsOf(page), env), []);
});
