/**
 * Sources and sinks that are functions of a Python file: `rainstorm.source(fn)` and `to(fn)`. The file
 * declares them as `python://NAME`. Each runs in a process of its own, so a slow one delays no step.
 */
import * as z from 'zod';
import { present } from '../../core/index.ts';
import type { Connector, SinkConnector, SourceConnector } from '../connector.ts';
import type { Destination } from '../destination.ts';
import { GeneratorSource } from './generator-source.ts';
import { PythonFunction } from './python-function.ts';

const LINE_FEED = Buffer.from('\n');
const MIB = 1024 * 1024;
/** A batch becomes Python objects, which take about ten times its size. */
const COLLECTED = { bytes: 16 * MIB, records: 200_000 };

const source: SourceConnector<object, null> = {
  options: z.strictObject({}),
  canReread: true,
  guarantee: () => 'exactly-once if a position always resumes at the same record',
  check: async () => null,
  open: async (context, task) => new GeneratorSource(await PythonFunction.start(context), task),
};

/** The newest batch that was given a number. */
const numbered = z.object({ from: z.number(), number: z.number() }).nullable();

/** The arguments `typed` and `every` of `to()`. They have no defaults, so that earlier jobs keep their fingerprints. */
const sinkOptions = z.strictObject({
  typed: z.boolean().optional(),
  everyMs: z.number().positive().optional(),
});

/** The function was not called, because Python cannot hold these records with their types. */
const rejected = z.object({
  kind: z.literal('rejected'),
  records: z.array(z.object({ index: z.number(), reason: z.string() })),
});

const sink: SinkConnector<z.output<typeof sinkOptions>, { readonly firstNumber: number }> = {
  options: sinkOptions,
  editableOptions: ['everyMs'],
  guarantee: () => 'exactly-once if the function stores the batch number with the records',
  batch: ({ options: { everyMs } }) =>
    everyMs === undefined
      ? { bytes: MIB, records: 10_000, waitMs: 0 }
      : { ...COLLECTED, waitMs: everyMs },
  // Numbers start at the time in microseconds, so those of a later run are higher too.
  check: async ({ clock }) => ({ firstNumber: Math.round(clock.wall()) * 1000 }),

  async open(context, { remembered, remember }): Promise<Destination> {
    const fn = await PythonFunction.start(context);
    let last = numbered.parse(remembered);
    return {
      delivered: null,
      async append({ from, records, block }) {
        if (last?.from !== from) {
          last = { from, number: last === null ? context.checked.firstNumber : last.number + 1 };
          await remember(last);
        }
        const lines = Buffer.concat(records.flatMap((record) => [record, LINE_FEED]));
        const types = context.options.typed && {
          types: present(block, 'delivery passes the types of a batch').typeRuns,
        };
        const { head } = await fn.call({ kind: 'deliver', number: last.number, ...types }, lines);
        return rejected.safeParse(head).data?.records ?? [];
      },
      close: () => fn.close(),
    };
  },
};

export const pythonConnector: Connector = { kind: 'python', schemes: ['python'], source, sink };
