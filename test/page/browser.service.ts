/** The page as the program serves it, in a browser, while a cluster runs a job and loses a node. */

import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import type { Page } from 'playwright-core';
import type { JobView, TaskView } from '../../src/leader/index.ts';
import { command } from '../cli/helpers.ts';
import { Cluster } from '../cluster/cluster.ts';
import { patchedProgram } from '../crash/patched-program.ts';
import type { Program } from '../crash/program.ts';
import { accessProblems, openBrowser, whyNoBrowser } from '../helpers/browser.ts';
import { linkIn, PAGE_NOTICE } from '../helpers/page-link.ts';
import { rainstormCommand, startProcess } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { openTab, sees } from './open-page.ts';

/** Generous: other work may have the machine. */
const timeout = 60_000;

const CLEAN = `import sys
for line in sys.stdin:
    if line.startswith('key: '):
        key = line
    else:
        reading = float(line.split()[1])
        sys.stdout.write('forward\\n' + key + line)
        sys.stdout.flush()
`;
/** No number, three times among the first lines; and nothing that a browser should run. */
const BAD = '<img src=x onerror=alert(1)>';

function writeJob(cwd: string, source: string, count: number): void {
  const lines = Array.from({ length: count }, (_, i) => (i % 20 === 7 && i < 60 ? BAD : String(i)));
  writeFileSync(join(cwd, 'in.txt'), `${lines.join('\n')}\n`);
  writeFileSync(join(cwd, 'clean.py'), CLEAN);
  writeFileSync(
    join(cwd, 'job.yaml'),
    `name: sensors
sources: [{ file: in.txt${source} }]
stages: [{ name: clean, type: transform, run: clean.py, tasks: 2 }]
sink: { file: out.txt }
`,
  );
}

/** Opens the page of `ui` or a run, which prints its link; what the page loads or complains of is kept. */
async function openPage(
  t: ExecutionContext,
  page: Page,
  args: string[],
  { cwd, command, env }: { cwd: string } & Program,
) {
  const program = startProcess(t, [...command, ...args], { cwd, env, deadlineMs: 5 * timeout });
  t.teardown(() => program.kill('SIGTERM'));
  await program.untilStderr(PAGE_NOTICE);
  const link = linkIn(program.stderr(), command);
  const strange: string[] = [];
  page.on('request', (request) => {
    if (!request.url().startsWith(new URL(link).origin)) strange.push(request.url());
  });
  page.on('console', (message) => {
    // while a cluster chooses its leader, an answer may be that there is none
    if (!message.text().startsWith('Failed to load resource')) strange.push(message.text());
  });
  page.on('pageerror', (error) => strange.push(error.message));
  page.on('dialog', (dialog) => strange.push(dialog.message()));
  await page.goto(link);
  return { program, strange };
}

testUnless(
  whyNoBrowser(),
  'the page of a cluster tells of dead letters and of a dead node, and can be used by everybody',
  async (t) => {
    t.timeout(600_000);
    const cluster = await Cluster.make();
    t.teardown(() => cluster.close());
    const cwd = tmpDir(t);
    const [first, second] = await cluster.grow(3, { flags: ['--ui-bind', '127.0.0.1:0'] });
    writeJob(cwd, ', rate: 10', 6000);
    const at = ['--data', first.data];
    await cluster.run(['fs', 'create', 'in.txt', join(cwd, 'in.txt'), ...at]);
    const submitted = await cluster.run(['run', join(cwd, 'job.yaml'), '--detach', ...at]);
    t.is(submitted.code, 0, submitted.stderr);

    const browser = await openBrowser(t);
    const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
    const place = { cwd, command: rainstormCommand(), env: {} };
    await Promise.all([first.says(PAGE_NOTICE), second.says(PAGE_NOTICE)]);
    const [ofFirst, ofSecond] = [first, second].map((node) => linkIn(node.stderr, place.command));
    await page.goto(new URL(new URL(ofFirst).hash, ofSecond).href);
    await sees(page, `, served by ${second.address}`);
    await page.goto('about:blank');
    const args = ['ui', '--cluster', second.address];
    const { program, strange } = await openPage(t, page, args, place);
    await sees(page, 'Yes, on all 3 nodes');
    await page.getByRole('button', { name: 'Samples' }).click({ timeout });
    await sees(page, /^in\.txt:\d+: \d+$/);
    await page.getByRole('button', { name: 'No, 3 failed' }).click({ timeout });
    await sees(page, "ValueError: could not convert string to float: '<img'");
    await sees(page, 'reading = float(line.split()[1])');
    await sees(page, BAD);
    const saved = page.waitForEvent('download', { timeout });
    await page.getByRole('button', { name: 'Download 3 failed records' }).click();
    t.is(readFileSync(await (await saved).path(), 'utf8'), `${BAD}\n`.repeat(3));

    await page.keyboard.press('/');
    await page.keyboard.type('in.txt:7');
    await page.keyboard.press('Enter');
    await sees(page, 'dead letter: its operator exited with 1');
    t.regex(page.url(), /#[\w-]{22}\/\w{32}\/way\/in\.txt%3A7$/, 'the link leads here');

    await openTab(page, 'Tasks');
    await sees(page, new RegExp(`^rainstorm stop \\w{8} --cluster ${second.address}$`));
    const nodeOfTask = async (): Promise<string> => {
      const tasks: TaskView[] = JSON.parse(
        (await cluster.run(['tasks', 'sensors', '--json', ...at])).stdout,
      );
      return String(tasks.at(-1)?.vm);
    };
    const drained = await nodeOfTask();
    await openTab(page, 'Log');
    await page.getByRole('combobox').selectOption('clean[1]');
    await sees(page.locator('.log'), ` on ${drained}`);
    t.is((await cluster.run(['drain', drained, ...at])).code, 0);
    await sees(page.locator('.log'), ` on ${await nodeOfTask()}`);
    t.notRegex(await page.getByLabel('Log', { exact: true }).innerText(), /ValueError/);
    await openTab(page, 'Charts');
    await sees(page.locator('.marks'), /clean\[1\].* to [\d.:]+ because its node is draining/);

    await second.kill();
    await sees(page, 'Yes, on 2 of 3 nodes');
    await sees(page, /^died \d+ s ago$/);
    const overflow = await page
      .locator('#nodes .scroll')
      .evaluate(({ scrollWidth, clientWidth }) => scrollWidth - clientWidth);
    t.is(overflow, 0, 'the table of nodes fits');
    for (const colorScheme of ['light', 'dark'] as const) {
      await page.emulateMedia({ colorScheme });
      t.deepEqual(await accessProblems(page), [], colorScheme);
    }
    await page.setViewportSize({ width: 390, height: 800 });
    t.deepEqual(await accessProblems(page), [], 'on a phone');
    t.true(await page.evaluate('document.body.scrollWidth <= innerWidth'), 'nothing is cut off');
    t.deepEqual(strange, []);

    await program.kill('SIGKILL');
    await sees(page, /^No response since /);
  },
);

testUnless(whyNoBrowser(), 'the page of a run says how it has ended', async (t) => {
  const cwd = tmpDir(t);
  writeJob(cwd, ', follow: true', 10_000);
  const built = await patchedProgram('waits for a slow browser');
  const browser = await openBrowser(t);
  const page = await browser.newPage({ viewport: { width: 800, height: 900 } });
  const args = ['run', 'job.yaml', '--ui', '--quiet'];
  const { program, strange } = await openPage(t, page, args, { cwd, ...built });
  await sees(page, 'Yes, on one disk');
  await sees(page, '9,997 results');
  t.is((await command(cwd, ['stop', 'sensors'])).code, 4);
  await sees(page, /the run has ended$/);
  t.is((await program.ended).code, 4);
  await sees(page, '9,997 out');
  t.deepEqual(await accessProblems(page), []);
  t.deepEqual(strange, []);
});

const SHOP = `CREATE VIEW orders AS FROM 'orders.jsonl' JOIN lookup('prices.csv') USING (product);
COPY orders TO 'archive/?roll.every=1h' (format 'parquet');
COPY (SELECT count(*) AS n FROM orders) TO 'count.jsonl';
`;

testUnless(
  whyNoBrowser(),
  'the page shows no lag while an archive waits, and then the failure of its job',
  async (t) => {
    t.timeout(600_000);
    const cwd = tmpDir(t);
    const order = '{"product":"tea"}\n';
    writeFileSync(join(cwd, 'orders.jsonl'), order.repeat(7));
    writeFileSync(join(cwd, 'prices.csv'), 'product,price\ntea,3\n');
    writeFileSync(join(cwd, 'shop.sql'), SHOP);
    const browser = await openBrowser(t);
    const page = await browser.newPage({ viewport: { width: 1440, height: 900 } });
    const place = { cwd, command: rainstormCommand(), env: {} };
    const run = ['run', 'shop.sql', '--follow', '--quiet', '--ui', '--freshness', '5s'];
    const { program } = await openPage(t, page, run, place);
    await page.getByRole('button', { name: 'Show stages' }).click();
    await sees(page, '7 results');
    await sees(page, 'All input so far is processed');
    t.regex(program.stderr(), /despite its freshness of 5s, because .* prices\.csv in lookup\(\)/);
    const [job]: JobView[] = JSON.parse((await command(cwd, ['jobs', '--json'])).stdout);
    t.regex(job.stages[1].oneTaskReason ?? '', /^it has a lookup join/);
    await page.getByRole('button', { name: 'shop', exact: true }).click();
    await page.getByRole('button', { name: 'Tasks', exact: true }).click();
    const serial = page.getByRole('region', { name: 'Work in one task' });
    await serial.getByRole('row', { name: 'stage shop it has a lookup join' }).waitFor();
    t.deepEqual(await accessProblems(page), []);

    appendFileSync(join(cwd, 'orders.jsonl'), `${'x'.repeat(17 * 2 ** 20)}\n${order}`);
    t.is((await program.ended).code, 1);
    t.regex(program.stderr(), /in the web UI, run: rainstorm ui\nrainstorm: the job shop failed/);
    await page.goto('about:blank');
    await openPage(t, page, ['ui'], place);
    await page.getByRole('button', { name: /Is it running\?\s*No, shop failed/ }).waitFor();
    await sees(page, 'No, input is not being read');
    await sees(page, /^shop failed\.$/);
    await page.getByRole('button', { name: 'Show stages' }).click();
    await sees(page, /^not being read$/);
    t.is(await page.getByText('0 results').count(), 0);
    t.is(await page.getByText('is longer than 16 MiB').count(), 1);
    t.deepEqual(await accessProblems(page), []);
  },
);
