/** A credential in a URL or a variable is neither stored nor printed. */
import test from 'ava';
import { settingsOf } from '../../src/cli/job-settings.ts';
import { checkOptions } from '../../src/connectors/kafka/client/options.ts';
import { fault } from '../../src/core/index.ts';
import { hidePasswords, parseJobFile, refusePassword } from '../../src/job/index.ts';

test('an HTTP URL with a credential is refused, without repeating it', (t) => {
  const parameters = ['key', 'sig', 'code', 'auth', 'access_key', 'subscription-key'];
  const urls = [
    ...parameters.map((name) => `https://api.example/hook?v=1&${name}=hunter2`),
    'https://hooks.slack.com/services/T0/B0/hunter2',
    'https://discord.com/api/webhooks/1/hunter2',
  ];
  for (const url of urls) {
    const { message } = t.throws(() => refusePassword(url), { code: 'URL_PASSWORD' });
    t.false(message.includes('hunter2'), message);
    t.false(hidePasswords(`FROM '${url}'`).includes('hunter2'), url);
  }
});

test('options and ordinary parameters with similar names are accepted', (t) => {
  const urls = [
    'sqlite:shop.db/t?key=id',
    'kafka://broker/orders?key=id',
    'https://0.0.0.0:8443/in?listen=true&key.file=key.pem',
    'https://api.example/rates?country_code=DE&sort_key=day',
    'https://hooks.slack.com/services/?suffix.env=HOOK',
  ];
  for (const url of urls) t.notThrows(() => refusePassword(url), url);
});

test('a refusal names the way to pass a value that is no secret', (t) => {
  const url = 'https://api.example/rates';
  t.throws(() => refusePassword(`${url}?code=DE`), { message: /no secret.*\?suffix\.env=NAME/ });
  t.notThrows(() => refusePassword(`${url}?suffix.env=QUERY`));
  const settings = (text: string) => settingsOf({ args: undefined, env: [text] });
  t.throws(() => settings('SORT_KEY=id'), { message: /--env SORT_KEY:=VALUE/ });
  t.deepEqual(settings('SORT_KEY:=a=b'), { env: { SORT_KEY: 'a=b' }, envFrom: [] });
});

test('an error masks every value in the query of an HTTP URL', (t) => {
  const messageOf = (url: string) => fault('CONNECTOR_FAILED', { url, problem: 'no' }).message;
  t.is(messageOf('https://a.example/?h=x&v=2'), 'cannot use https://a.example/?h=***&v=***: no');
  t.is(messageOf('kafka://a/t?start=group'), 'cannot use kafka://a/t?start=group: no');
});

test('a variable with the name of a secret is stored neither by --env nor by a job file', (t) => {
  const jobWith = (name: string) => () =>
    parseJobFile(
      `{sources: [{file: a}], stages: [{name: s, type: transform, run: identity, env: {${name}: x}}], sink: {file: b}}`,
      'job.yaml',
    );
  const optionWith = (name: string) => () => settingsOf({ args: undefined, env: [`${name}=x`] });
  for (const attempt of [jobWith, optionWith]) {
    for (const name of ['MYSQL_PWD', 'DB_PASS', 'STRIPE_KEY', 'API_TOKEN'])
      t.throws(attempt(name), { message: /would store a secret/ }, name);
    for (const name of ['BYPASS', 'MONKEY', 'REGION']) t.notThrows(attempt(name), name);
  }
});

test("Kafka's password leaves the machine unencrypted only with tls=false", (t) => {
  const attempt = (host: string, mechanism: string, tls?: boolean) => () =>
    checkOptions({
      url: `kafka://${host}/orders`,
      options: { tls, sasl: { mechanism, user: 'app', password: { env: 'PASSWORD' } } },
    });
  t.throws(attempt('localhost,broker.example', 'plain'), { message: /add tls=true, or tls=false/ });
  for (const tls of [true, false]) t.notThrows(attempt('broker.example', 'plain', tls));
  t.notThrows(attempt('localhost', 'plain'));
  t.notThrows(attempt('broker.example', 'scram-sha-512'));
});
