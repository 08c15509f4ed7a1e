/**
 * Sources and sinks that are functions of a Python file: `rainstorm.source(fn)` and `to(fn)`. The file
 * declares them as `python://NAME`. Each runs in a process of its own, so a slow one delays no step.
 */
import * as z from 'zod';
import type { Connector, ConnectorContext, SinkConnector, SourceConnector } from '../connector.ts';
import { invalid } from '../external/errors.ts';
import type { RunTypes } from './numbered-sink.ts';
import { PythonDestination } from './python-destination.ts';
import { type ProcessOptions, PythonProcess } from './python-process.ts';
import { PythonSource } from './python-source.ts';
import { checkedColumns } from './python-table.ts';

const MIB = 1024 * 1024;
/** A batch becomes Python objects, which take about ten times its size. */
const COLLECTED = { bytes: 16 * MIB, records: 200_000 };

/** No option has a default, so that earlier jobs keep their fingerprints. */
const sourceOptions = z.strictObject({
  /** The argument `types` of `source()`. */
  declared: z.array(z.tuple([z.string(), z.string()])).optional(),
  /** It has the argument `committed`. */
  acknowledges: z.boolean().optional(),
});

const source: SourceConnector<z.output<typeof sourceOptions>, null> = {
  options: sourceOptions,
  editableOptions: ['acknowledges'],
  canReread: true,
  guarantee: () => 'exactly-once if a position always resumes at the same record',
  check: async () => null,
  declare: async ({ url, options: { declared } }) =>
    declared ? { types: checkedColumns(url, Object.fromEntries(declared)) } : null,
  async open(context, task) {
    const process = await start(context, (message) => task.warn?.({ topic: message, message }));
    return PythonSource.open(process, task, {
      tables: [{ url: context.url, task }],
      hasLastCalls: context.options.acknowledges === true,
      mayBlock: true,
    });
  },
};

/** The arguments `typed` and `every` of `to()`. */
const sinkOptions = z.strictObject({
  typed: z.boolean().optional(),
  everyMs: z.number().positive().optional(),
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

  async open(context, writer) {
    const { spec, options, checked } = context;
    const process = await start(context, (message) => writer.warn?.({ topic: message, message }));
    const typesOf = (reported: string): RunTypes => ({
      types: options.typed && reported !== '' ? JSON.parse(reported) : {},
      likely: {},
    });
    return PythonDestination.open(process, { spec, ...checked, closeMs: 0, typesOf }, writer);
  },
};

async function start(
  context: ConnectorContext<object, unknown>,
  warn: ProcessOptions['warn'],
): Promise<PythonProcess> {
  const process = await context.startScript?.();
  if (process !== undefined) return new PythonProcess(context, process, { warn });
  throw invalid(context, 'only a Python file can declare it, with source() or to()');
}

export const functionConnector: Connector = { kind: 'python', schemes: ['python'], source, sink };
