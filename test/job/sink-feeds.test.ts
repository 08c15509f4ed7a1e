import test from 'ava';
import { type JobSpec, passThrough, type StageSpec, sinkFeeds } from '../../src/job/index.ts';
import { specOf } from '../leader/helpers/specs.ts';

const base = specOf(1, [1]);

function stream(name: string, readers: readonly string[]): StageSpec {
  const plan = { parallel: false, splitSources: [] };
  const outputs = [{ kind: 'sink', name: 'output', stages: readers }] as const;
  const part = { of: name, name, mode: 'stateless', plan, steps: [], inputs: [], outputs } as const;
  return { ...base.stages[0], name, from: ['source'], protocol: 'batch', part };
}

/** A job of format 4 whose sinks have these keys, by the name of their writing stage. */
function job(stages: readonly StageSpec[], keys: Record<string, string[]>): JobSpec {
  const sinks = Object.entries(keys).map(([name, keyBy]) => {
    const keep = keyBy.length > 0 ? 'last' : 'all';
    return { ...base.sink, name, stage: name, file: `${name}.txt`, keep, keyBy } as const;
  });
  return { ...base, stages, sinks, dataFormat: 4 };
}

const shared = [stream('a', ['x', 'y']), passThrough('x', ['a']), passThrough('y', ['a'])];

test('an output can delete if all of its sinks upsert by one key', (t) => {
  t.deepEqual(sinkFeeds(job(shared, { x: ['id'], y: ['id'] }), 1), {
    output: {
      controls: true,
      typed: true,
      connectors: ['file'],
      upserts: true,
      required: ['id'],
      forwarded: true,
      key: ['id'],
    },
  });
  t.like(sinkFeeds(job([stream('a', [])], { a: [] }), 1), {
    output: { controls: false, forwarded: false },
  });
});

test('an output that cannot delete is told why', (t) => {
  const why = (spec: JobSpec): string => String(sinkFeeds(spec, 1).output.key);
  const other = { ...base.stages[0], name: 'b', from: ['source'] };
  const merged = [stream('a', ['x']), other, passThrough('x', ['a', 'b'])];
  const { dataFormat: _, ...earlier } = job(shared, { x: ['id'], y: ['id'] });
  t.regex(why(job(shared, { x: ['id'], y: [] })), /y.txt only appends/);
  t.regex(why(job(shared, { x: ['id'], y: ['name'] })), /different keys/);
  t.regex(why(job(merged, { x: ['id'] })), /no Python stream/);
  t.regex(
    why(job([stream('a', ['b']), { ...other, from: ['a'] }], { b: ['id'] })),
    /another stage/,
  );
  t.regex(why(earlier), /earlier release/);
});
