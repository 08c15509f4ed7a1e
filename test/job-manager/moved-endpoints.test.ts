/** Which edits of a URL keep a source or a sink. A table of hosts stands in for the servers. */
import test from 'ava';
import { tagConnectors, withoutAccess } from '../../src/connectors/index.ts';
import { fault } from '../../src/core/index.ts';
import { INLINE_QUERY, type JobSpec, parseJobFile, specFingerprint } from '../../src/job/index.ts';
import {
  findMoves,
  type Moves,
  strangeVariables,
} from '../../src/job-manager/update/moved-endpoints.ts';

function jobOf(sources: readonly string[], sink = 'kafka://a/out'): JobSpec {
  const job = {
    sources: sources.map((url) => ({ url })),
    stages: [{ name: 'copy', type: 'transform', run: 'cat' }],
    sink: { url: sink },
  };
  return tagConnectors(parseJobFile(JSON.stringify(job), '/jobs/job.yaml'));
}

/** Hosts with the same first letter belong to one cluster. */
async function moved(stored: JobSpec, spec: JobSpec): Promise<Moves & { asked: string[] }> {
  const asked: string[] = [];
  const clusterOf = (url = ''): string => url.split('://')[1][0];
  const moves = await findMoves(
    stored,
    { spec, views: new Map() },
    async (role, index, { file }) => {
      asked.push(file);
      const before = role === 'sink' ? stored.sink : stored.sources[index];
      if (clusterOf(file) === clusterOf(before?.file))
        return { kind: 'same', checked: 'confirmed' };
      return { kind: 'other', reason: 'it is elsewhere' };
    },
  );
  return { ...moves, asked };
}

test('written jobs are alike if only their addresses and editable options differ', (t) => {
  const isAlike = (url: string, other: string): boolean =>
    specFingerprint(withoutAccess(jobOf([url]))) === specFingerprint(withoutAccess(jobOf([other])));
  const registry = 'registry.url=http://r&registry.password.env=P&registry.user';
  t.true(isAlike('kafka://a/t', 'kafka://a2:9093,[::1]/t?onGap=skip&tls=true&group=g'));
  t.true(isAlike(`kafka://a/t?${registry}=x`, `kafka://a/t?${registry}=y`));
  t.true(isAlike('kafka://a/t?registry.url=http://r', 'kafka://a/t?registry.url=http://s'));
  t.true(isAlike('postgres://u@a/db/t', 'postgresql://v@b:6432/pool/t?sslmode=require&port=1'));
  t.false(isAlike('kafka://a/t', 'kafka://a/t*'));
  t.false(isAlike('kafka://a/t', 'kafka://a/t?start=latest'));
  t.false(isAlike('kafka://a/t', 'kafka://a/t?registry.url=http://r'));
  t.false(isAlike('postgres://a/db/t', 'postgres://a/db/s.t'));
  t.false(isAlike('postgres://a/db/t', 'postgres://a/db/t?schema=s'));
  t.false(isAlike('s3://a/t', 's3://b/t'));
});

test('a source and a sink move once their server has confirmed it', async (t) => {
  const stored = jobOf(['kafka://a/t?start=latest']);
  const { spec } = await moved(stored, jobOf(['kafka://a2/t?onGap=skip'], 'kafka://a2/out'));
  t.like(spec?.sources[0], { file: 'kafka://a2/t' });
  // Other options stay as they are stored, so that the edit of `start` is found and refused.
  t.deepEqual(spec?.sources[0].connector, {
    kind: 'kafka',
    options: { start: 'latest', onGap: 'skip' },
    checked: 'confirmed',
    formerUrls: ['kafka://a/t'],
  });
  t.like(spec?.sink, { file: 'kafka://a2/out', connector: { formerUrls: ['kafka://a/out'] } });
});

test('a schema registry may move, but neither come nor go', async (t) => {
  const at = (host: string): JobSpec => jobOf([`kafka://a/t?registry.url=http://${host}`]);
  const { spec, asked } = await moved(at('r'), at('s'));
  t.deepEqual(spec?.sources[0].connector?.options, { registry: { url: 'http://s' } });
  t.is(asked.length, 1);
  t.is((await moved(jobOf(['kafka://a/t']), at('r'))).spec, null);
  t.is((await moved(at('r'), jobOf(['kafka://a/t']))).spec, null);
});

test('an address of another cluster moves nothing', async (t) => {
  t.like(await moved(jobOf(['kafka://a/t']), jobOf(['kafka://b/t'])), {
    spec: null,
    strangers: ["kafka://b/t is not the job's source kafka://a/t: it is elsewhere"],
  });
});

test('topics of one name in two clusters each keep their number', async (t) => {
  const stored = jobOf(['kafka://a/t', 'kafka://b/t']);
  const { spec, strangers } = await moved(stored, jobOf(['kafka://b2/t', 'kafka://a2/t']));
  t.like(spec?.sources, [{ file: 'kafka://a2/t' }, { file: 'kafka://b2/t' }]);
  t.deepEqual(strangers, []);
});

test('the server is asked only about what chooses a server or a role', async (t) => {
  const askedFor = async (options: string): Promise<number> => {
    const url = 'postgres://a/db/t';
    const { asked, spec } = await moved(jobOf([url]), jobOf([`${url}?${options}`]));
    t.not(spec, null);
    return asked.length;
  };
  t.is(await askedFor('sslmode=require&password.env=P'), 0);
  for (const options of ['host=b', 'port=1', 'dbname=other', 'user=v'])
    t.is(await askedFor(options), 1);
});

test("a query's variable may hold another address, but a script's may mean anything", (t) => {
  const isAlike = (run: string, ...values: [string, string]): boolean => {
    const job = jobOf(['kafka://a/t']);
    const [one, other] = values.map((DB) => {
      const stages = [{ ...job.stages[0], run, env: { DB } }];
      return specFingerprint(withoutAccess({ ...job, stages }));
    });
    return one === other;
  };
  t.true(isAlike(INLINE_QUERY, 'postgres://u@a/shop', 'postgresql://v@b:6432/shop'));
  t.true(isAlike(INLINE_QUERY, 'kafka://a:9092', 'kafka://a:9092,b:9092'));
  t.false(isAlike(INLINE_QUERY, 'kafka://a/t', 'kafka://a/u'));
  t.false(isAlike(INLINE_QUERY, 's3://a', 's3://b'));
  t.false(isAlike(INLINE_QUERY, 'a.csv', 'b.csv'));
  t.false(isAlike('lookup.py', 'postgres://a/shop', 'postgres://b/shop'));
});

test('an update refuses a login that does not work, unless the server is down', async (t) => {
  const down = fault('CONNECTOR_UNAVAILABLE', { url: 'a', reason: 'no answer' });
  const rejected = new Error('authentication failed');
  const update = (url: string, options: string, errors: (Error | null)[]): Promise<Moves> => {
    const edited = { spec: jobOf([`${url}?${options}`]), views: new Map() };
    const connect = async () => {
      const error = errors.shift();
      if (error) throw error;
      return { kind: 'same', checked: null } as const;
    };
    return findMoves(jobOf([url]), edited, connect, { triesLogins: true });
  };
  for (const [url, login] of [
    ['kafka://a/t', 'tls=true'],
    ['postgres://a/db/t', 'password.env=P'],
  ]) {
    await t.throwsAsync(update(url, login, [rejected]), { is: rejected });
    await t.throwsAsync(update(url, login, [down, null]), { is: down });
    t.not((await update(url, login, [down, down])).spec, null);
  }
  t.not((await update('kafka://a/t', 'onGap=skip', [rejected])).spec, null);
});

test("a script's variable may change only together with a source or sink", (t) => {
  const isStrange = (values: [string, string], urls: [string, string]): boolean => {
    const [before, now] = values.map((KAFKA, i) => {
      const job = jobOf([urls[i]], 'kafka://z/out');
      return { ...job, stages: [{ ...job.stages[0], run: 'job.py', env: { KAFKA } }] };
    });
    return strangeVariables([before, now], [before, now]).length > 0;
  };
  t.false(isStrange(['kafka://a', 'kafka://b'], ['kafka://a/t', 'kafka://b/t']));
  t.false(isStrange(['kafka://a/t', 'kafka://b/t?tls=true'], ['kafka://a/t', 'kafka://b/t']));
  t.false(isStrange(['kafka://c', 'kafka://c'], ['kafka://a/t', 'kafka://b/t']));
  t.true(isStrange(['kafka://a', 'kafka://b'], ['kafka://a/t', 'kafka://a/t']));
  t.true(isStrange(['kafka://a', 'kafka://b'], ['kafka://aa/t', 'kafka://bb/t']));
});
