/** The web UI of local jobs in a browser: what it says against the command line, its links, and its layout. */
import { appendFileSync } from 'node:fs';
import { request as requestHttp } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { ExecutionContext } from 'ava';
import type { Page } from 'playwright-core';
import type { JobView } from '../../src/leader/index.ts';
import { freePorts } from '../connectors/kafka/servers.ts';
import { Place, type Running, same } from '../e2e/helpers/place.ts';
import { accessProblems, whyNoBrowser } from '../helpers/browser.ts';
import { selfSignedPem, whyNoOpenssl } from '../helpers/certificate.ts';
import { PAGE_NOTICE } from '../helpers/page-link.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { answers, openLink, openTab, sees } from './open-page.ts';

const TOTALS = `import rainstorm

orders = rainstorm.jsonl()

@orders.transform
def priced(order):
    return {'id': order['id'], 'price': float(order['price'])}

orders.run()
`;

/** Starts a command that serves the web UI, until the test ends. */
async function serve(t: ExecutionContext, place: Place, words: readonly string[]) {
  const running: Running = place.start(words);
  t.teardown(async () => {
    running.interrupt();
    await running.ended;
  });
  await until(() => PAGE_NOTICE.test(running.stderr()), { what: 'the link' });
  const [, address] = PAGE_NOTICE.exec(running.stderr()) ?? [];
  return { running, link: address + (await place.run(['ui', '--token'])).stdout.trim() };
}

async function search(page: Page, text: string): Promise<void> {
  await page.getByRole('searchbox').fill(text);
  await page.keyboard.press('Enter');
}

testUnless(
  whyNoBrowser(),
  'the page agrees with the commands, through Ctrl-C and a resume',
  async (t) => {
    const place = new Place(t);
    const order = (id: number, price: unknown): string => `${JSON.stringify({ id, price })}\n`;
    const orders = Array.from({ length: 240 }, (_, id) => order(id, id === 6 ? 'free' : 1));
    place.write('in.jsonl', orders.join(''));
    place.write('shop.py', TOTALS);
    const [port] = await freePorts(1);
    const run = ['run', 'shop.py', 'in.jsonl', '--follow', '-o', 'out.jsonl', '--tasks', '2'];
    const words = [...run, '--ui-bind', `127.0.0.1:${port}`];
    const { running, link } = await serve(t, place, words);
    const page = await openLink(t, link);
    await answers(page, 'Is it keeping up', /Yes\s*All input so far is processed/);

    await page.getByRole('button', { name: 'No, 1 failed' }).click();
    const [letter] = await place.list<{ input: string }[]>('dlq', 'ls', 'shop');
    t.regex(letter.input, /^(record|line) 7 of in\.jsonl: /);
    await sees(page, `Failed record: ${letter.input.split(':')[0]}`);

    await search(page, 'in.jsonl:4999');
    await sees(page, /^no such record: \w+ 5,000 has not arrived yet$/);
    t.regex((await place.run(['trace', 'shop', 'in.jsonl:4999'])).stdout, /no such record/);
    await search(page, '127.0.0.1:26071');
    await sees(page, 'No matching log lines.');

    await openTab(page, 'Tasks');
    t.regex((await place.run(['tasks', 'shop'])).stdout, /source\[0\] .* 0%/);
    await page.getByRole('row', { name: /^source\[0\] .* 0% / }).waitFor();
    await sees(page, 'This web UI is read-only, because it was started without --ui-actions');

    running.interrupt();
    await running.ended;
    await sees(page, /the run has ended$|^No response since /);
    const idle = await serve(t, place, ['ui', '--ui-bind', `127.0.0.1:${port}`]);
    await sees(page, ', served by this machine');
    await answers(page, 'Is it keeping up', /No, shop is suspended/);
    await page.getByRole('button', { name: 'No, 1 failed' }).click();
    await sees(page, 'Download 1 failed record');
    idle.running.interrupt();
    await idle.running.ended;
    await answers(page, 'Is it running', /Unknown\s*Last known: Idle/);
    const isListed = async () => (await place.run(['jobs'])).stdout.includes('1 failed record');
    await until(isListed, { what: 'the same count in `jobs`' });

    await serve(t, place, [...words, '--ui-actions']);
    await answers(page, 'Is it running', /Yes/);
    appendFileSync(place.path('in.jsonl'), order(240, 'dear') + order(241, null));
    await sees(page, 'Download 3 failed records');
    await sees(page, /^TypeError/);
    t.regex(await page.locator('.letter').innerText(), /"free"/, 'the chosen letter stays');
    await openTab(page, 'Tasks');
    await sees(page.locator('.stop'), 'A stopped job cannot be resumed.');
    t.deepEqual(await accessProblems(page), []);
  },
);

const STEPS = Array.from({ length: 7 }, () => 'lines.transform(lambda line: line.strip())');
const VIEWS = Array.from(
  { length: 6 },
  (_, i) => `CREATE VIEW v${i + 1} AS FROM v${i} WHERE true;`,
);
const LONG_NAME = 'orders-of-all-european-shops-with-their-customers-and-refunds';

testUnless(
  whyNoBrowser(),
  'links open older jobs and survive a reload, and nothing is cut off',
  async (t) => {
    const place = new Place(t);
    place.write('in.txt', 'one\n');
    const copy = (name: string) =>
      place.job({ name, sources: ['in.txt'], stages: [same], sink: { file: `${name}.txt` } });
    for (const name of ['oldest', 'b', 'c', 'd', 'e']) await place.done(t, copy(name));
    place.write(
      'views.sql',
      `CREATE VIEW v0 AS FROM lines('in.txt');\n${VIEWS.join('\n')}\nCOPY v6 TO 'v.jsonl';`,
    );
    await place.done(t, ['run', 'views.sql']);
    place.write(
      `${LONG_NAME}.py`,
      `import rainstorm\nlines = rainstorm.lines()\n${STEPS.join('\n')}\nlines.run()\n`,
    );
    await place.done(t, ['run', `${LONG_NAME}.py`, 'in.txt', '-o', 'long.txt']);
    const [oldest] = await place.list<JobView[]>('jobs');
    const { link } = await serve(t, place, ['ui', '--ui-bind', '127.0.0.1:0']);
    const panelOf = (name: string) => page.getByRole('region', { name: `Details of ${name}` });

    const page = await openLink(t, `${link}/${oldest.job}/letters`);
    await sees(panelOf('oldest'), 'The dead-letter queue is empty');
    await page.locator('.compact').getByText('v5').waitFor();
    const cutOff = `[...document.querySelectorAll('.job .scroll, .flow, body')]
    .filter((frame) => frame.scrollWidth > frame.clientWidth).map((frame) => frame.className)`;
    t.deepEqual(await page.evaluate(cutOff), []);
    const status = await page
      .locator('.job', { hasText: LONG_NAME })
      .locator('.says')
      .boundingBox();
    t.true(Number(status?.width) >= 400);

    await page.getByRole('button', { name: LONG_NAME, exact: true }).click();
    await panelOf(LONG_NAME).waitFor();
    await page.waitForFunction(
      `document.querySelector('.tabs').getBoundingClientRect().bottom < innerHeight`,
    );
    await page.getByRole('button', { name: 'Dark' }).click();
    await page.reload();
    await page.getByRole('button', { name: 'Light' }).waitFor();
    t.is(await page.evaluate('getComputedStyle(document.documentElement).colorScheme'), 'dark');
    await page.goBack();
    await panelOf('oldest').waitFor();

    await openTab(page, 'Log');
    const task = page.getByLabel('Show the log of');
    await task.selectOption('1-0');
    await page.reload();
    t.is(await task.inputValue(), '1-0');

    const messages = {
      'f00f00f00/tasks': /^Cannot open this link: .*f00f00f00/,
      'b/nonsense': /^There is no tab named nonsense/,
      'b/way/%E0%A4': /^This link is damaged/,
    };
    for (const [path, message] of Object.entries(messages)) {
      await page.goto(`${link}/${path}`);
      await sees(page.getByRole('alert'), message);
    }
    await page.getByText('Older jobs: 1').click();
    await page.getByRole('button', { name: 'oldest' }).click();
    await panelOf('oldest').waitFor();
    t.deepEqual(await accessProblems(page), []);
  },
);

/** Like nginx by default, it replaces `Host` with the address of the server, and has its own error page. */
async function startProxy(t: ExecutionContext, pem: Buffer, port: number): Promise<number> {
  const proxy = createServer({ cert: pem, key: pem }, (asked, answer) => {
    const { method, url = '' } = asked;
    if (!url.startsWith('/rain/')) return void answer.writeHead(404).end();
    const headers = { ...asked.headers, host: `127.0.0.1:${port}` };
    const path = url.slice('/rain'.length);
    const passed = requestHttp({ host: '127.0.0.1', port, method, path, headers }, (reply) => {
      reply.pipe(answer.writeHead(reply.statusCode ?? 502, reply.headers));
    });
    passed.on('error', () =>
      answer.writeHead(502, { 'Content-Type': 'text/html' }).end('<h1>Bad Gateway</h1>'),
    );
    asked.pipe(passed);
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  t.teardown(() => proxy.close().closeAllConnections());
  return (proxy.address() as AddressInfo).port;
}

testUnless(
  whyNoBrowser() ?? whyNoOpenssl(),
  'the page works over HTTPS, and through a proxy',
  async (t) => {
    const place = new Place(t);
    place.write('in.txt', 'one\n');
    await place.done(t, place.job({ name: 'copy', sources: ['in.txt'], stages: [same] }));
    const pem = selfSignedPem(t);
    place.write('page.pem', pem);
    const verify = async (): Promise<void> => {
      await openTab(page, 'Verify');
      await page.getByRole('button', { name: 'Verify now' }).click();
      await sees(page, /exactly once \(/);
    };
    const secure = await serve(t, place, [
      'ui',
      '--ui-bind',
      '127.0.0.1:0',
      '--ui-cert',
      'page.pem',
    ]);
    t.regex(secure.link, /^https:/);
    const page = await openLink(t, secure.link, { ignoreHTTPSErrors: true });
    await verify();
    await page.goto('about:blank');

    const [port] = await freePorts(1);
    const host = `localhost:${await startProxy(t, pem, port)}`;
    const proxied = await serve(t, place, [
      'ui',
      '--ui-bind',
      `127.0.0.1:${port}`,
      '--ui-host',
      host,
    ]);
    await page.goto(proxied.link.replace('/#', '/rain/#'));
    await verify();
    proxied.running.interrupt();
    await sees(page, /^No response since /);
  },
);
