/** Each line of the security of the page, by the headers of a request. */
import test from 'ava';
import { type Asked, refusalOf } from '../../src/page/guard.ts';

const guard = {
  hosts: new Set(['localhost', '127.0.0.1', 'rain.example']),
  proxies: ['https://rain.example'],
  token: 'secret',
  metricsToken: 'figures',
};

/** The status that a request gets which differs from a good one by `headers`; 200 when it passes. */
function statusOf(headers: Asked['headers'], asked: Partial<Asked> = {}): number {
  const good = { host: '127.0.0.1:7080', authorization: 'Bearer secret' };
  const request = { method: 'GET', path: '/api/view', ...asked, headers: { ...good, ...headers } };
  return refusalOf(request, guard)?.status ?? 200;
}

test('only names under which the page is served are answered, with any port', (t) => {
  for (const host of ['127.0.0.1:7080', 'localhost', 'LOCALHOST:9', 'rain.example']) {
    t.is(statusOf({ host }), 200, host);
  }
  for (const host of [
    'evil.example',
    'evil.example:7080',
    '127.0.0.1.evil.example',
    '',
    undefined,
  ]) {
    t.is(statusOf({ host }), 421, host);
    t.is(statusOf({ host }, { path: '/' }), 421, 'also for the empty page');
  }
});

test('other sites are refused, also those of this machine', (t) => {
  t.is(statusOf({ origin: 'http://127.0.0.1:7080' }), 200);
  t.is(statusOf({ host: 'rain.example', origin: 'https://rain.example' }), 200);
  for (const origin of [
    'https://evil.example',
    'http://127.0.0.1:3000',
    'http://localhost:7080',
    'null',
  ]) {
    t.is(statusOf({ origin }), 403, origin);
    t.is(statusOf({ origin }, { path: '/' }), 403, 'also for the empty page');
  }
});

test('without the token there is the empty page and nothing else', (t) => {
  for (const authorization of [
    undefined,
    '',
    'secret',
    'Bearer secre',
    'Bearer secret2',
    'Basic secret',
  ]) {
    t.is(statusOf({ authorization }), 401, authorization);
    t.is(statusOf({ authorization }, { path: '/no/such' }), 401);
    t.is(statusOf({ authorization }, { path: '/' }), 200);
  }
});

test('the token of the metrics opens the metrics only, and that of the page does not open them', (t) => {
  const authorization = 'Bearer figures';
  t.is(statusOf({ authorization }, { path: '/metrics' }), 200);
  t.is(statusOf({ authorization }), 401);
  t.is(statusOf({}, { path: '/metrics' }), 401);
  const metrics = {
    method: 'GET',
    path: '/metrics',
    headers: { host: 'localhost', authorization },
  };
  t.is(refusalOf(metrics, { ...guard, metricsToken: null })?.status, 404);
});

test('a scrape with its token may use any host name, and nothing else may', (t) => {
  const [host, path] = ['node1:7080', '/metrics'];
  t.is(statusOf({ host, authorization: 'Bearer figures' }, { path }), 200);
  t.is(statusOf({ host, authorization: 'Bearer secret' }, { path }), 421);
  t.is(statusOf({ host, authorization: 'Bearer figures' }), 421);
});

test('a change is asked for with JSON, which no form of another site can send', (t) => {
  const post = { method: 'POST', path: '/api/stop' };
  t.is(statusOf({ 'content-type': 'application/json; charset=utf-8' }, post), 200);
  for (const type of ['text/plain', 'application/x-www-form-urlencoded', undefined]) {
    t.is(statusOf({ 'content-type': type }, post), 415, type);
  }
});

test('the scheme may be in any case, but the token may not', (t) => {
  t.is(statusOf({ authorization: 'bearer secret' }), 200);
  t.is(statusOf({ authorization: 'BEARER figures', host: 'node1' }, { path: '/metrics' }), 200);
  t.is(statusOf({ authorization: 'Bearer SECRET' }), 401);
});
