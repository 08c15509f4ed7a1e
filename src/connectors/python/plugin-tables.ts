/** The tables that one instance of a plug-in reads: which belong together, and what the job needs of each. */
import {
  canonicalJson,
  type FieldTypes,
  type PluginSpec,
  type SourceSpec,
  urlScheme,
} from '../../job/index.ts';
import { type Downstream, downstreamOf } from '../changes/downstream.ts';
import {
  declaredMigration,
  enriches,
  interruptedCopy,
  undeclaredMigration,
} from '../changes/lookup-migration.ts';
import { PLAIN_ROW_OPTIONS, plainRowRules } from '../changes/needed-changes.ts';
import { checkQueriedColumns } from '../changes/queried-columns.ts';
import type { Endpoint, GroupMember } from '../connector.ts';
import { type PluginOptions, withSecrets } from './plugin-options.ts';
import type { PluginChecked } from './plugin-process.ts';
import type { TableOptions } from './python-table.ts';

type CheckedTable = Endpoint<PluginOptions, SourceSpec> & {
  readonly checked: { readonly group?: string | null | undefined };
};

const COPIED_AGAIN =
  'the table must be copied again, and a query that takes only its inserts would get its rows twice; start over with --restart';

/** The options in which the tables of a group may differ. */
export function tableOptions({ options }: PluginSpec): string[] {
  const own = Object.keys(options).filter((name) => options[name].isPerTable);
  return ['envelope', ...PLAIN_ROW_OPTIONS, ...own];
}

/** A plug-in names its tables by their URLs, so one that the job reads with different options is in two groups. */
export function groupKeys(tables: readonly CheckedTable[]): (string | null)[] {
  const variants = new Map<string, string[]>();
  return tables.map(({ url, options, spec, checked: { group } }) => {
    const plugin = spec.connector?.plugin;
    if (!group || plugin === undefined) return null;
    const own = tableOptions(plugin);
    const shared = Object.entries(options).filter(([name]) => !own.includes(name));
    const key = canonicalJson([urlScheme(url), group, Object.fromEntries(shared), spec.follow]);
    const variant = canonicalJson(Object.keys(plugin.options).map((name) => options[name] ?? null));
    const known = [...new Set([...(variants.get(key + url) ?? []), variant])];
    if (!spec.isRemoved) variants.set(key + url, known);
    return `${key} ${known.indexOf(variant)}`;
  });
}

type Member = GroupMember<PluginOptions, PluginChecked>;

/** The tables of a group. @throws SECRET_MISSING */
export function pluginTables(
  described: PluginSpec,
  members: readonly Member[],
  hasChanges: boolean,
): Promise<TableOptions[]> {
  const uses = members.map(({ task }) => downstreamOf(members[0].task.plan, task.index));
  return Promise.all(
    members.map((member, i) => {
      const lookup = lookupRule(member.context.url, uses[i], uses);
      return pluginTable(described, member, { hasChanges, downstream: uses[i], lookup });
    }),
  );
}

/** What applies while a looked-up table awaits a new copy. `streams` are indexes into the group's tables. */
function lookupRule(url: string, table: Downstream, group: readonly Downstream[]): object | null {
  const streams = group.flatMap((stream, i) => (enriches(table, stream) ? i : []));
  if (streams.length === 0) return null;
  const migration = declaredMigration([table]);
  if (migration === 'new') return { migration };
  if (migration === 'old') return { migration, streams, refusal: interruptedCopy(url) };
  const cause = `${url} must be copied again`;
  const gap = { cause, rows: 'the rows that were inserted before that copy', names: 'it' };
  return { streams, refusal: undeclaredMigration([table], gap) };
}

async function pluginTable(
  described: PluginSpec,
  { context, task }: Member,
  {
    hasChanges,
    downstream,
    lookup,
  }: { hasChanges: boolean; downstream: Downstream; lookup: object | null },
): Promise<TableOptions> {
  const { url, spec, checked } = context;
  const { mirrors, isQueried, statefulStep } = downstream;
  const { skipped, refused } = plainRowRules(context.options, downstream);
  const request = {
    options: await withSecrets(described, context),
    stored: checked.stored,
    isMirrored: mirrors === 'all' && !isQueried && statefulStep === null,
    readColumns: downstream.showsNewColumns ? null : downstream.readColumns,
    lookup,
    rules: {
      skipped,
      refused: downstream.hasInsertReader ? { ...refused, copy: COPIED_AGAIN } : refused,
    },
  };
  const needsOrder = downstream.needsCommits && spec.readBy !== undefined;
  const checkColumns =
    hasChanges && spec.types ? columnCheck(url, spec.types, downstream) : undefined;
  const needsAllFields = hasChanges && spec.types === undefined && downstream.hasTableMirror;
  return { url, task, request, needsOrder, needsAllFields, checkColumns };
}

/** Only a column whose type differs from that at submission can have outgrown a query. */
function columnCheck(
  url: string,
  submitted: FieldTypes,
  { queriedColumns, heldColumns }: Downstream,
) {
  return (columns: FieldTypes): void => {
    const changed = Object.entries(queriedColumns ?? {}).filter(
      ([name]) => columns[name] !== submitted[name],
    );
    checkQueriedColumns({ url, queriedColumns: Object.fromEntries(changed), heldColumns }, columns);
  };
}
