/** `npm run docs` builds a site whose links hold, and which a browser can read and search without a network. */
import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import test from 'ava';
import { adaptMarkdown } from '../../scripts/site/pages.ts';
import { SiteSearch } from '../../scripts/site/site-search.ts';
import { searchedPages, topics } from '../../src/manual/index.ts';
import { openBrowser, whyNoBrowser } from '../helpers/browser.ts';
import { projectRoot } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';
import { firstHeadings, OPERATOR_QUESTIONS } from './operator-questions.ts';

const SITE = join(projectRoot, 'dist/docs');
/** The first build also installs the generator. */
const BUILD_MS = 600_000;
/** An element with a link, or with a file to load. */
const REFERENCE = /<(\w+)\b[^>]*\s(?:href|src)="([^"]*)"/g;

test.before(async () => {
  await promisify(execFile)('npm', ['run', 'docs'], { cwd: projectRoot, timeout: BUILD_MS });
});

/** The references of a page that lead to no file or heading of the site. Only a link may lead to another host. */
function brokenReferences(html: string): string[] {
  const broken = [...html.matchAll(REFERENCE)].filter(([, element, target]) => {
    if (/^https?:/.test(target)) return element !== 'a';
    const [file, anchor] = target.split('#');
    if (file !== '' && !existsSync(join(SITE, file))) return true;
    if (anchor === undefined || anchor === '') return false;
    const linked = file === '' ? html : readFileSync(join(SITE, file), 'utf8');
    return !linked.includes(` id="${anchor}"`);
  });
  return broken.map(([, , target]) => target);
}

test('the site has every topic, and each of its links leads to a file and a heading', (t) => {
  // A server shows 404.html at any path, so its links are absolute.
  const names = readdirSync(SITE).filter((name) => name.endsWith('.html') && name !== '404.html');
  t.deepEqual(
    topics.filter((topic) => !names.includes(`${topic}.html`)),
    [],
  );
  for (const name of names)
    t.deepEqual(brokenReferences(readFileSync(join(SITE, name), 'utf8')), [], name);
});

test('a missing page, a missing heading and a script of another host are found', (t) => {
  const html = `<a href="files.html#sources"> <a href="files.html#taps"> <a href="taps.html">
    <a href="https://example.com"> <script src="https://example.com/a.js">`;
  t.deepEqual(brokenReferences(html), ['files.html#taps', 'taps.html', 'https://example.com/a.js']);
});

test('the site spells out a link that it cannot follow, and keeps code and placeholders', (t) => {
  const code = '```text\n[a](b.md) <c> \\|\n```';
  t.is(
    adaptMarkdown(
      `[\`x\`](../cli/help.ts) [y](sql.md#a) <job> \`a \\| <b>\`\n${code}`,
      'src/manual/z.md',
    ),
    `\`x\` (\`src/cli/help.ts\` in the source tree) [y](sql.md#a) &lt;job> \`a | <b>\`\n${code}`,
  );
});

test('the search answers questions, other forms of a word, identifiers and typos', (t) => {
  const { items } = JSON.parse(readFileSync(join(SITE, 'search.json'), 'utf8'));
  const search = new SiteSearch(searchedPages(), items);
  const bestPages = (query: string): string[] =>
    search
      .find(query)
      .slice(0, 3)
      .map(({ id }) => items[id].location.split('.')[0]);
  const answers = {
    'what happens when the disk is full': 'cluster-operations',
    'how can I add nodes to a cluster': 'cluster-operations',
    'how to rotate a password': 'connectors',
    'retrying failed records': 'dead-letters',
    'why is my job stuck': 'monitoring',
    'kafka zzyzx': 'kafka',
    '--keep-state': 'commands',
    keep_state: 'commands',
    SOURCE_NO_M: 'errors',
    'rainstorm.csv()': 'api',
    watermar: 'event-time',
    watermrak: 'event-time',
  };
  for (const [query, page] of Object.entries(answers))
    t.true(bestPages(query).includes(page), `${query}: ${bestPages(query)}`);
  for (const question of Object.keys(OPERATOR_QUESTIONS)) {
    const best = search.find(question).slice(0, 3);
    const titles = best.map(({ id }) => items[id].title);
    t.deepEqual(titles, firstHeadings(question), `the command agrees on: ${question}`);
  }
  for (const query of ['zzyzx', '', '(*']) t.deepEqual(bestPages(query), [], query);
});

testUnless(
  whyNoBrowser(),
  'opened as a file, the site follows dark mode, copies commands and searches',
  async (t) => {
    const browser = await openBrowser(t);
    const page = await browser.newPage({
      colorScheme: 'dark',
      offline: true,
      permissions: ['clipboard-read'],
    });
    const problems: string[] = [];
    page.on('requestfailed', (request) => problems.push(request.url()));
    page.on('pageerror', (error) => problems.push(error.message));
    await page.goto(pathToFileURL(join(SITE, 'index.html')).href);
    await page.locator('body[data-md-color-scheme="slate"]').waitFor();
    t.is(await page.locator('.highlight .kn').first().textContent(), 'import');

    await page.locator('.highlight:has(.gp) [data-md-type="copy"]').first().click();
    const copied = String(await page.evaluate('navigator.clipboard.readText()'));
    t.regex(copied, /^rainstorm run /m);
    t.notRegex(copied, /^\$ |"revenue": 25/m);

    await page.locator('.md-search__button').click();
    await page.getByRole('combobox').fill('how do I see the lag of consumers');
    await page.locator('[role="option"] mark', { hasText: 'lag' }).first().waitFor();
    // The last of the first ten results loads ten more.
    await page.getByRole('option').nth(9).scrollIntoViewIfNeeded();
    await page.getByRole('option').nth(19).waitFor();
    await page.locator('[role="option"][href*="kafka.html"]').first().click();
    await page.waitForURL(/kafka\.html/);
    t.notRegex(page.url(), /[?&]h=/, 'the page is not asked to mark "do" inside "window"');
    t.deepEqual(problems, []);
  },
);
