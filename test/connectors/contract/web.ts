/** How each failure of the contract is provoked in the connectors that speak HTTP: webhooks and S3. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { systemClock } from '../../../src/core/index.ts';
import type { Pipeline, Subject } from './rules.ts';
import { fileTo, idOf, lineOf, readFrom, type Tools, toFile } from './tools.ts';

interface Answer {
  readonly status: number;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: string | Buffer;
}

/** Null never answers. */
type Handler = (request: IncomingMessage, body: Buffer) => Answer | null;

/** A system behind a mock server, and the job that uses it at `port`. */
type System = (tools: Tools) => { readonly handle: Handler; jobAt(port: number): Pipeline };

/** While `refuse` returns an answer, that is sent instead of the system's. */
async function serve(tools: Tools, system: System) {
  const { handle, jobAt } = system(tools);
  const mock = { refuse: (): Answer | null => null };
  const server = createServer(async (request, response) => {
    const body = await buffer(request).catch(() => null);
    const answer = body === null ? null : (mock.refuse() ?? handle(request, body));
    if (answer !== null) response.writeHead(answer.status, answer.headers).end(answer.body);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  tools.t.teardown(() => server.close().closeAllConnections());
  return { mock, jobAt, port: (server.address() as AddressInfo).port };
}

async function jobOf(tools: Tools, system: System): Promise<Pipeline> {
  const { jobAt, port } = await serve(tools, system);
  return jobAt(port);
}

function statusRules(
  system: System,
): Pick<Subject<Tools>, 'down' | 'temporary' | 'permanent' | 'throttled'> {
  const answering = (status: number) => async (tools: Tools) => {
    const { mock, jobAt, port } = await serve(tools, system);
    const [begin, end] = [{ status }, null].map((answer) => () => {
      mock.refuse = () => answer;
    });
    return { ...jobAt(port), begin, end, cause: new RegExp(`answered .*${status}`) };
  };
  return {
    async down(tools) {
      const { mock, jobAt, port } = await serve(tools, system);
      let tries = 0;
      const refuse = (): Answer => {
        tries += 1;
        return { status: 502 };
      };
      return {
        ...jobAt(port),
        begin: () => Object.assign(mock, { refuse }),
        end: () => Object.assign(mock, { refuse: () => null }),
        tries: () => tries,
        cause: /answered .*502/,
      };
    },
    temporary: answering(500),
    permanent: answering(403),
    async throttled(tools) {
      const { mock, jobAt, port } = await serve(tools, system);
      // The date is by the server's clock, which is years behind.
      const pauses = [
        { 'retry-after': '1' },
        { date: 'Tue, 03 Mar 2015 10:00:00 GMT', 'retry-after': 'Tue, 03 Mar 2015 10:00:01 GMT' },
      ];
      let [refusals, notBefore] = [0, 0];
      const refuse = (): Answer | null => {
        if (systemClock.now() < notBefore) return { status: 403 };
        if (refusals === pauses.length) return null;
        notBefore = systemClock.now() + 900;
        return { status: 503, headers: pauses[refusals++] };
      };
      return {
        ...jobAt(port),
        begin: () => Object.assign(mock, { refuse }),
        refusals: () => refusals,
      };
    },
  };
}

const idsIn = (body: Buffer): number[] => body.toString().trimEnd().split('\n').map(idOf);

/** @param most a request with more records is never answered */
function webhook(most = Number.POSITIVE_INFINITY): System {
  return ({ place }) => {
    const stored = new Map<unknown, number[]>();
    const timeout = Number.isFinite(most) ? '1s' : '1m';
    return {
      handle({ headers }, body) {
        const ids = idsIn(body);
        if (ids.length > most) return null;
        if (ids.some((id) => id < 0)) return { status: 422 };
        stored.set(headers['idempotency-key'], ids);
        return { status: 200 };
      },
      jobAt: (port) => ({
        ...fileTo(place, { url: `http://127.0.0.1:${port}/hook`, batch: 100, timeout }),
        read: () => [...stored.values()].flat(),
      }),
    };
  };
}

export const webhookSink: Subject<Tools> = {
  ...statusRules(webhook()),
  badRecords: async (tools) => ({ ...(await jobOf(tools, webhook())), count: 20, cause: /422/ }),
  hugeRecord: 'a result is never longer than a record',
  slow: (tools) => jobOf(tools, webhook(10)),
};

/** Enough of S3 for a bucket of a few small objects. */
function bucketOf(objects: Map<string, Buffer>): Handler {
  return ({ method, url = '', headers }, body) => {
    const { pathname, searchParams } = new URL(url, 'http://127.0.0.1');
    const key = pathname.replace(/^\/test\/?/, '');
    const etag = '"1"';
    if (method === 'PUT') {
      if (!body.toString().startsWith('{')) return { status: 400, body: '<Code>BadDigest</Code>' };
      objects.set(key, body);
      return { status: 200, headers: { etag } };
    }
    if (key === '') {
      const listed = [...objects]
        .filter(([name]) => name.startsWith(searchParams.get('prefix') ?? ''))
        .map(
          ([name, { length }]) =>
            `<Contents><Key>${name}</Key><Size>${length}</Size><ETag>${etag}</ETag></Contents>`,
        );
      return { status: 200, body: `<ListBucketResult>${listed.join('')}</ListBucketResult>` };
    }
    const object = objects.get(key);
    if (object === undefined) return { status: 404, body: '<Code>NoSuchKey</Code>' };
    const [from = 0, to = object.length - 1] = headers.range?.match(/\d+/g)?.map(Number) ?? [];
    const range = `bytes ${from}-${to}/${object.length}`;
    return {
      status: 206,
      headers: { etag, 'content-range': range },
      body: object.subarray(from, to + 1),
    };
  };
}

function s3Entry({ place }: Tools, port: number): Record<string, unknown> {
  const secret = { file: place.write('secret', 'test-secret') };
  return { url: 's3://test/items/', endpoint: `http://127.0.0.1:${port}`, keyId: 'test', secret };
}

export const s3Sink: Subject<Tools> = {
  ...statusRules((tools) => {
    const objects = new Map<string, Buffer>();
    return {
      handle: bucketOf(objects),
      jobAt: (port) => ({
        ...fileTo(tools.place, { ...s3Entry(tools, port), roll: { every: '100ms' } }),
        read: () => [...objects.values()].flatMap(idsIn),
      }),
    };
  }),
  badRecords: 'the server does not look into an object',
  hugeRecord: 'a result is never longer than a record',
  slow: 'an object that may have arrived is repeated unchanged',
};

export const s3Source: Subject<Tools> = {
  ...statusRules((tools) => {
    const objects = new Map<string, Buffer>();
    const add = (ids: readonly number[]) =>
      objects.set(`items/${objects.size}.jsonl`, Buffer.from(`${ids.map(lineOf).join('\n')}\n`));
    return {
      handle: bucketOf(objects),
      jobAt: (port) => ({
        ...toFile(tools.place, { ...s3Entry(tools, port), follow: true, poll: '100ms' }),
        add,
      }),
    };
  }),
  badRecords: 'objects are read as files are',
  hugeRecord: 'objects are read as files are',
  slow: 'a source sends no batches',
};

export const objectTable: Subject<Tools> = {
  ...statusRules(({ place }) => {
    const objects = new Map<string, Buffer>();
    const add = (ids: readonly number[]) => {
      for (const id of ids) objects.set(`items/${id}`, Buffer.from(lineOf(id)));
    };
    const scriptAt = (port: number): string => {
      const secret = place.write('secret', 'test-secret');
      const options = `endpoint=http://127.0.0.1:${port}&keyId=test&secret.file=${secret}&poll=100ms`;
      const lines = [
        'import json, rainstorm',
        `changes = rainstorm.files('s3://test/items/?${options}', follow=True).changes()`,
        "changes.filter(lambda change: change['after'])",
        "changes.transform(lambda change: json.loads(change['after']['text']))",
        "changes.to('out.jsonl').run()",
      ];
      return place.write('job.py', lines.join('\n'));
    };
    return {
      handle: bucketOf(objects),
      jobAt: (port) => ({ words: ['run', scriptAt(port)], read: readFrom(place), add }),
    };
  }),
  badRecords: 'an object is rejected as a file is, in `file-table.test.ts`',
  hugeRecord: 'an object is rejected as a file is, in `file-table.test.ts`',
  slow: 'a source sends no batches',
};
