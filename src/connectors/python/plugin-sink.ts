/** The sink of a plug-in, as a connector of the engine. */
import * as z from 'zod';
import { present } from '../../core/index.ts';
import {
  type FieldTypes,
  formatType,
  isUpsert,
  type PluginSpec,
  type SinkSpec,
  type Traits,
  urlScheme,
} from '../../job/index.ts';
import type { OpeningSink } from '../capabilities/tables.ts';
import type { Endpoint, SinkConnector } from '../connector.ts';
import type { BatchLimits, GroupDestination } from '../destination.ts';
import { invalid } from '../external/errors.ts';
import { keyColumns } from '../sql/table-settings.ts';
import { RowReader } from '../types/row.ts';
import { NumberedSink, type PythonSink, type RunTypes } from './numbered-sink.ts';
import { claimOf } from './plugin-claim.ts';
import { locating } from './plugin-location.ts';
import { editableOptions, optionsSchema, type PluginOptions } from './plugin-options.ts';
import { askPlugin, CLOSE_MS, type Plugin, type Start, startPlugin } from './plugin-process.ts';
import { pluginRows } from './plugin-rows.ts';
import { PythonDestination, PythonGroup } from './python-destination.ts';

/** A larger transaction reaches a transactional sink in parts. */
const HELD_BYTES = 8 * 1024 * 1024;

const sinkInfo = z.object({
  stored: z.string(),
  target: z.string().optional(),
  hasRows: z.boolean(),
  database: z.string().optional(),
  /** As in `TableFindings`. */
  owner: z
    .object({ id: z.string(), name: z.string(), restoredAs: z.string().optional() })
    .optional(),
  marks: z.record(z.string(), z.object({ run: z.number(), hasRows: z.boolean() })).optional(),
});

interface CheckedSink extends z.output<typeof sinkInfo> {
  /** The columns of the query that writes it, which a batch without rows has too. */
  readonly columns: readonly (readonly [name: string, type: string])[];
}

type Opening = OpeningSink<PluginOptions, CheckedSink>;

export function pluginSink(
  described: PluginSpec,
  { upserts }: Traits,
): SinkConnector<PluginOptions, CheckedSink> {
  const plugin: Plugin = { role: 'sink', described };
  return {
    options: optionsSchema(described),
    editableOptions: editableOptions(described),
    ...locating(plugin),
    batch: () => limitsOf(described),
    ...(upserts && { hasRows: ({ hasRows }) => hasRows }),
    rows: (context) => pluginRows(plugin, context),

    guarantee(endpoint) {
      checkSettings(endpoint, upserts);
      return present(described.guarantee, 'a described plug-in has a guarantee');
    },

    async check(context) {
      const key = keyColumns(context);
      const columnNames = context.spec.mirrored?.columns.map(([name]) => name);
      const question = { kind: 'check', key, columnNames } as const;
      const info = sinkInfo.parse(await askPlugin(plugin, context, question));
      return { ...info, columns: Object.entries(context.spec.resultTypes ?? {}) };
    },

    async open(context, writer) {
      const { process, request } = await startPlugin(plugin, context, startOf({ context, writer }));
      return PythonDestination.open(process, settingsOf(plugin, context, request), writer);
    },

    ...(described.isTransactional && {
      group: {
        database: ({ url, checked: { database } }) =>
          database === undefined || !described.sharesProcess
            ? null
            : `${urlScheme(url)} ${database}`,
        open: (sinks) => openGroup(plugin, sinks),
      },
    }),

    async release(context) {
      if (described.releases) await askPlugin(plugin, context, { kind: 'release' });
    },
  };
}

function limitsOf({ batch, isTransactional }: PluginSpec): BatchLimits {
  const limits = present(batch, 'a described sink has limits');
  return isTransactional ? { ...limits, heldBytes: Math.max(HELD_BYTES, limits.bytes) } : limits;
}

/** Opens the lead first, and the others on its channel. */
async function openGroup(plugin: Plugin, sinks: readonly Opening[]): Promise<GroupDestination> {
  const opened: NumberedSink[] = [];
  for (const [member, { context, writer }] of sinks.entries()) {
    const start = { ...startOf({ context, writer }), member, beside: opened.at(0)?.process };
    const { process, request } = await startPlugin(plugin, context, start);
    opened.push(await NumberedSink.open(process, settingsOf(plugin, context, request), writer));
  }
  return new PythonGroup(opened);
}

function startOf({ context, writer }: Opening): Start {
  const warn: Start['warn'] = (message) => writer.warn?.({ topic: message, message });
  return { key: keyColumns(context), epoch: writer.epoch, warn };
}

function settingsOf(
  { described }: Plugin,
  context: Opening['context'],
  request: object,
): PythonSink {
  const { spec, checked } = context;
  const selected = spec.format === 'value' ? spec.columns : [];
  const known = checked.columns.length > 0 ? checked.columns : keptColumns(spec);
  const isSelected = ([name]: readonly string[]) =>
    selected.length === 0 || selected.includes(name);
  const columns = Object.fromEntries(known.filter(isSelected));
  return {
    spec,
    firstNumber: 1,
    closeMs: CLOSE_MS,
    isTransactional: described.isTransactional === true,
    request: {
      ...request,
      key: keyColumns(context),
      selected,
      columns,
      claim: claimOf(context),
    },
    typesOf: typing(spec),
  };
}

function checkSettings(endpoint: Endpoint<unknown, SinkSpec>, upserts: boolean): void {
  const { format, partitionBy } = endpoint.spec;
  if (upserts && format !== 'value')
    throw invalid(endpoint, `a table cannot be written with the format ${format}; remove it`);
  if (!upserts && isUpsert(endpoint.spec) && !endpoint.spec.apply)
    throw invalid(endpoint, 'it only appends, so it cannot keep the last result of each key');
  if (partitionBy !== undefined)
    throw invalid(endpoint, 'partitionBy applies only to folders; remove it');
}

/** A mirror lacks the generated columns that its source does not report. */
function keptColumns({ keepsRecords, sourceTypes = {}, mirrored }: SinkSpec): [string, string][] {
  const isReported = ([name]: [string, string]) =>
    mirrored?.columns.some(([other]) => other === name) ?? true;
  return keepsRecords ? Object.entries(sourceTypes).filter(isReported) : [];
}

/** Gives each column its type by the rules of `types/row.ts`. */
function typing(spec: SinkSpec): (reported: string) => RunTypes {
  const reader = new RowReader({ ...spec, columns: [] });
  return (reported) => {
    const ofStep: FieldTypes = reported === '' ? {} : JSON.parse(reported);
    const types = new Map<string, string>();
    const likely = new Map<string, string>();
    for (const name of Object.keys({ ...spec.sourceTypes, ...ofStep })) {
      const { type, hint } = reader.typingOf(name, reported) ?? {};
      if (type === undefined || type.kind === 'null') continue;
      (hint === undefined ? types : likely).set(name, formatType(type));
    }
    return { types: Object.fromEntries(types), likely: Object.fromEntries(likely) };
  };
}
