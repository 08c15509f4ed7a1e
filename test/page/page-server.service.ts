/** The page over HTTP, in front of a node that is made up. */

import { chmodSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { request as ask80, createServer } from 'node:http';
import { request as ask443 } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { silentLog, systemClock } from '../../src/core/index.ts';
import { type OpenPage, openPage, type PageOptions } from '../../src/page/index.ts';
import { searchText } from '../../src/page/logs.ts';
import { command } from '../cli/helpers.ts';
import { freePorts } from '../connectors/kafka/servers.ts';
import { Place, same } from '../e2e/helpers/place.ts';
import { selfSignedPem, whyNoOpenssl } from '../helpers/certificate.ts';
import { PAGE_NOTICE } from '../helpers/page-link.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

const stopped: string[] = [];
const view = {
  job: 'a1b2c3d4',
  name: 'parking',
  state: 'running',
  stages: [],
  events: [],
  submittedAt: 0,
};
const service = {
  jobs: async () => [view],
  job: async () => view,
  tasks: async () => [],
  spec: async () => null,
  list: async () => [],
  stop: async (job: string, mode: string) => {
    stopped.push(`${job} ${mode}`);
    return { ...view, state: 'stopping' };
  },
};
let asked = 0;
const place = {
  ask: (body: (node: unknown) => unknown) => {
    asked += 1;
    return Promise.resolve(body({ service, cluster: null, name: 'here' }));
  },
  revision: async () => null,
  diskFree: async () => null,
  finish: () => undefined,
  close: () => undefined,
};

async function serve(t: ExecutionContext, more: Partial<PageOptions> = {}): Promise<OpenPage> {
  const page = await openPage({
    ...{ place, clock: systemClock, log: silentLog, host: '127.0.0.1', port: 0, token: 'secret' },
    metricsToken: null,
    ...{
      isPortFixed: false,
      names: [],
      certificate: null,
      mayStop: false,
      reach: () => '',
      ...more,
    },
  });
  t.teardown(() => page.close());
  return page;
}

const authorization = 'Bearer secret';

function ask(page: OpenPage, path: string, init: RequestInit = {}): Promise<Response> {
  return fetch(new URL(path, page.link), { ...init, headers: { authorization, ...init.headers } });
}

test.serial(
  'the empty page runs its own script only, is kept nowhere and is framed by nobody',
  async (t) => {
    const page = await serve(t);
    const answer = await fetch(page.link);
    t.is(answer.status, 200);
    const policy = answer.headers.get('content-security-policy') ?? '';
    t.regex(
      policy,
      /^default-src 'none'; connect-src 'self'; script-src 'sha256-[^ ]+'; style-src 'sha256-[^ ]+'; /,
    );
    t.regex(policy, /frame-ancestors 'none'$/);
    const fixed = [
      'cache-control',
      'referrer-policy',
      'x-content-type-options',
      'access-control-allow-origin',
      'set-cookie',
    ];
    t.deepEqual(
      fixed.map((name) => answer.headers.get(name)),
      ['no-store', 'no-referrer', 'nosniff', null, null],
    );
    const html = await answer.text();
    t.notRegex(html, /secret|parking/);
    t.notRegex(html, /\b(?:src|href)="?(?:https?:)?\/\//);
  },
);

test.serial('the view is given with the token only, and made once however many look', async (t) => {
  // No time passes, however busy the machine is.
  const page = await serve(t, { clock: { ...systemClock, now: () => 0 } });
  t.is((await fetch(new URL('/api/view', page.link))).status, 401);
  t.is((await ask(page, '/api/view', { headers: { origin: 'https://evil.example' } })).status, 403);
  const before = asked;
  const answers = await Promise.all([1, 2, 3].map(() => ask(page, '/api/view')));
  t.is(asked, before + 1);
  const [{ jobs, from }] = await Promise.all(answers.map((answer) => answer.json()));
  t.is(from, 'here');
  t.like(jobs[0], { name: 'parking' });
});

test.serial('a job is stopped only with --ui-actions, by POST, with its name', async (t) => {
  const stop = (page: OpenPage, name: string): Promise<Response> =>
    ask(page, '/api/stop', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ job: view.job, name }),
    });
  const refused = await stop(await serve(t), 'parking');
  t.is(refused.status, 403);
  t.regex(
    (await refused.json()).problem,
    /run `rainstorm stop a1b2c3d4`, or restart the web UI with --ui-actions/,
  );
  const page = await serve(t, { mayStop: true });
  t.is((await ask(page, '/api/stop?job=a1b2c3d4&name=parking')).status, 404);
  t.is((await stop(page, 'sensors')).status, 403);
  t.deepEqual(stopped, []);
  t.deepEqual(await (await stop(page, 'parking')).json(), { state: 'stopping' });
  t.deepEqual(stopped, ['a1b2c3d4 drain']);
});

test.serial('what is asked wrongly is refused in a sentence', async (t) => {
  const page = await serve(t);
  const headers = { 'content-type': 'application/json' };
  const post = (body: string) => ask(page, '/api/stop', { method: 'POST', headers, body });
  t.is((await ask(page, '/api/letters')).status, 400);
  t.is((await ask(page, '/api/log?job=a&from=-1')).status, 400);
  t.is((await ask(page, '/constructor')).status, 404);
  t.is((await post('{')).status, 400);
  t.regex((await (await post('x'.repeat(20_000))).json()).problem, /too large/);
});

test.serial(
  'a port that is taken gives way to the next one, unless it was asked for',
  async (t) => {
    const other = createServer();
    await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
    t.teardown(() => other.close());
    const { port } = other.address() as AddressInfo;
    const page = await serve(t, { port });
    t.true(Number(new URL(page.link).port) > port);
    await t.throwsAsync(serve(t, { port, isPortFixed: true }), {
      message: /cannot serve the web UI on 127\.0\.0\.1/,
    });
    await t.throwsAsync(serve(t, { certificate: Buffer.from('no PEM') }), {
      message: /cannot use the --ui-cert file/,
    });
  },
);

/** The status of the empty page, asked for under the name `host`. */
function statusUnder(ask: typeof ask80, port: number, host: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const options = { host: '127.0.0.1', port, headers: { host }, rejectUnauthorized: false };
    ask(options, (answer) => resolve(answer.resume().statusCode))
      .on('error', reject)
      .end();
  });
}

test.serial('behind a proxy the page has its name, and no other one', async (t) => {
  const probe = createServer();
  await new Promise<void>((resolve) => probe.listen(0, '127.0.0.1', resolve));
  const { port } = probe.address() as AddressInfo;
  await new Promise((resolve) => probe.close(resolve));
  const page = await serve(t, { port, isPortFixed: true, names: ['rain.example'] });
  t.is(page.link, 'https://rain.example/#secret');
  t.is(await statusUnder(ask80, port, 'rain.example'), 200);
  t.is(await statusUnder(ask80, port, 'rain.example.org'), 421);
});

testUnless(whyNoOpenssl(), 'with a certificate the page is served over HTTPS', async (t) => {
  const { protocol, port } = new URL((await serve(t, { certificate: selfSignedPem(t) })).link);
  t.is(protocol, 'https:');
  t.is(await statusUnder(ask443, Number(port), 'localhost'), 200);
});

test('an address that others reach is refused without a certificate or a proxy', async (t) => {
  const run = (...more: string[]) => command(tmpDir(t), ['run', 'job.yaml', ...more]);
  const open = await run('--ui-bind', '0.0.0.0:7080');
  t.is(open.code, 2);
  t.regex(
    open.stderr,
    /0\.0\.0\.0:7080 is reachable from other machines, so it requires --ui-cert, or --ui-host/,
  );
  t.regex(
    (await run('--ui-bind', 'here')).stderr,
    /an IP address and port such as 127\.0\.0\.1:7080, not here/,
  );
  t.regex((await run('--ui', '--hosts', 'a')).stderr, /--ui cannot be combined with --hosts/);
});

test('a web UI that others reach shows samples only with --ui-samples', async (t) => {
  const place = new Place(t);
  place.write('in.txt', 'one\n');
  await place.done(t, place.job({ name: 'copy', sources: ['in.txt'], stages: [same] }));
  const statusWith = async (...options: string[]): Promise<number> => {
    const [port] = await freePorts(1);
    const ui = place.start(['ui', '--ui-bind', `127.0.0.1:${port}`, ...options]);
    await until(() => PAGE_NOTICE.test(ui.stderr()), { what: 'the link' });
    const token = (await place.run(['ui', '--token'])).stdout.trim();
    t.false(ui.stderr().includes(token), 'only a terminal gets the token');
    const { status } = await fetch(`http://127.0.0.1:${port}/api/samples`, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
      body: JSON.stringify({ job: 'copy' }),
    });
    ui.interrupt();
    await ui.ended;
    return status;
  };
  t.is(await statusWith(), 200);
  t.is(await statusWith('--ui-host', 'rain.example'), 403);
  t.is(await statusWith('--ui-host', 'rain.example', '--ui-samples'), 200);
});

test('the link survives a volume whose files were all given to a group, but not to everyone', async (t) => {
  const dir = tmpDir(t);
  writeFileSync(join(dir, 'in.txt'), 'one\n');
  const run = async () => {
    const [port] = await freePorts(1);
    const args = [
      'sql',
      "FROM lines('in.txt')",
      '--data',
      'data',
      '--ui-bind',
      `127.0.0.1:${port}`,
    ];
    return (await command(dir, args)).stderr;
  };
  const token = async () => (await command(dir, ['ui', '--token', '--data', 'data'])).stdout;
  await run();
  const first = await token();
  chmodSync(join(dir, 'data/page.key'), 0o660);
  t.regex(await run(), PAGE_NOTICE);
  t.is(await token(), first);
  chmodSync(join(dir, 'data/page.key'), 0o664);
  t.regex(await run(), /KEY_FILE_EXPOSED/);
});

test('a search is for the text as it stands', async (t) => {
  let asked = '';
  const logs = {
    async *searchLogs(pattern: string) {
      asked = pattern;
      yield { node: 'a', file: 'node.log', lines: ['x'.repeat(900)], problem: null };
    },
  };
  const text = 'a.b*(c)[d]{1}^$|\\/-+?';
  const found = await searchText(logs, text, new AbortController().signal);
  t.regex(text, new RegExp(`^${asked}$`, 'u'));
  t.notRegex('aXbbc', new RegExp(asked, 'u'));
  t.is(found.lines[0].text.length, 500);
});

test('nothing of the page is loaded before it is wanted', (t) => {
  const folder = join(import.meta.dirname, '../../src');
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  const outside = files.filter((path) => path.endsWith('.ts') && !path.startsWith('page/'));
  const imports = outside.flatMap((path) => {
    return readFileSync(join(folder, path), 'utf8').match(/.*'(?:\.\.\/)+page\/.*/g) ?? [];
  });
  t.true(imports.length > 0);
  t.deepEqual(
    imports.filter((line) => !/^import type |await import\(/.test(line)),
    [],
  );
});

test.serial('HEAD is answered like GET, and a path of slashes like any unknown one', async (t) => {
  const page = await serve(t);
  const head = await ask(page, '/api/view', { method: 'HEAD' });
  t.deepEqual([head.status, await head.text()], [200, '']);
  t.is((await ask(page, '/api/stop', { method: 'HEAD' })).status, 404);
  const { origin } = new URL(page.link);
  for (const path of ['//', '//host/api/view']) {
    t.is((await ask(page, origin + path)).status, 404, path);
  }
});

test('--ui-host takes only a host and its port', async (t) => {
  const hosts = ['https://rain.example/rs/', 'rain.example/rs', 'me@rain.example', 'rain:99999'];
  for (const host of hosts) {
    const { code, stderr } = await command(tmpDir(t), ['run', 'job.yaml', '--ui-host', host]);
    t.is(code, 2, host);
    t.regex(stderr, /--ui-host must be a host name .* without a scheme or path/, host);
  }
});
