/**
 * Judges the triggers, rules, policies and publications of a sink's table, at submission and after each migration.
 *
 * PostgreSQL's own subscriptions set `session_replication_role`, so that no trigger or rule fires, and they refuse a table with
 * row-level security (PostgreSQL manual, "Logical Replication"). That setting needs a superuser, and would also turn off foreign
 * keys and the triggers that only audit or notify. So triggers fire here, and the sink makes sure that they do no harm:
 *
 * 1. An ordinary load is like any other client, and only names what may change its rows.
 * 2. An *exact* sink, a mirror or the table of a changing query, is refused if its rows evidently would differ.
 * 3. Otherwise it reads back what it has written, and fails at the first difference (`read-back.ts`).
 */
import type { TableName } from '../client/address.ts';
import type { Policy, Rule, TableObjects, Trigger } from './table-objects.ts';

/** How a sink writes its table. */
export interface Writing {
  readonly isExact: boolean;
  readonly keys: readonly string[];
  /** The columns of the results, as far as they are known. */
  readonly columns: readonly string[];
  /** The other tables that its transactions write. */
  readonly others: readonly TableName[];
}

const BYPASS = 'or connect as a user with BYPASSRLS';

// These patterns search the PL/pgSQL of a trigger's function.
const STRINGS_AND_COMMENTS = /'(?:[^']|'')*'|--.*|\/\*[\s\S]*?\*\//g;
/** Matches `NEW.total := ` at the start of a statement, and captures the column. */
const ASSIGNMENTS = /(?:;|\b(?:BEGIN|THEN|ELSE|LOOP)\b)\s*NEW\s*\.\s*("[^"]+"|\w+)\s*:?=/gi;
/** Matches an INSERT, UPDATE or DELETE, and captures the schema, if any, and the table. */
const WRITES =
  /\b(?:INSERT\s+INTO|(?<!FOR\s+)UPDATE|DELETE\s+FROM)\s+(?:ONLY\s+)?(?:("[^"]+"|\w+)\.)?("[^"]+"|\w+)/gi;

/** Why the sink cannot write the table, each with its remedy. Publications are left to `publicationProblem`. */
export function objectProblems(objects: TableObjects, writing: Writing): string[] {
  const problems: string[] = [];
  const isUpserted = writing.keys.length > 0;
  for (const rule of objects.rules) {
    const forbidsUpserts = rule.command !== 'DELETE' && rule.hasAction;
    if (!isUpserted || !forbidsUpserts) continue;
    problems.push(
      `PostgreSQL cannot upsert into a table with the rule ${rule.name}; run ALTER TABLE ${rule.table} DISABLE RULE ${rule.name}`,
    );
  }
  if (!writing.isExact) return problems;
  for (const trigger of objects.triggers) {
    const harm = evidentHarm(trigger, writing);
    if (harm !== null) problems.push(`the trigger ${trigger.name} ${harm}; ${remedyFor(trigger)}`);
  }
  const commands: Policy['command'][] = isUpserted
    ? ['SELECT', 'INSERT', 'UPDATE', 'DELETE']
    : ['INSERT', 'DELETE'];
  const denied = commands.filter((command) => isDenied(objects, command));
  if (denied.length > 0) {
    const list = denied.join(', ');
    problems.push(
      `row-level security lets this user ${list} no row; add a policy for ${list}, ${BYPASS}`,
    );
  }
  return problems;
}

/** Why deleting rows would fail, or silently keep them; null if nothing shows that. */
export function deletionProblem(objects: TableObjects): string | null {
  if (!isDenied(objects, 'DELETE')) return publicationProblem(objects);
  return `row-level security would keep its rows; add a policy for DELETE, ${BYPASS}`;
}

export function publicationProblem({ unidentified }: TableObjects): string | null {
  if (unidentified === null) return null;
  const { table, publication } = unidentified;
  return `the publication ${publication} includes ${table}, which has no replica identity, so PostgreSQL refuses to update or delete its rows; run ALTER TABLE ${table} REPLICA IDENTITY FULL`;
}

/** What an ordinary load tells the user (1). */
/** Names the triggers and rules that may change or skip results. */
export function objectNotes(objects: TableObjects): string[] {
  const triggers = objects.triggers.filter(({ isBeforeRow }) => isBeforeRow);
  const rules = objects.rules.filter(({ isAlways }) => !isAlways);
  return [
    ...triggers.map(({ name }) => `the trigger ${name}`),
    ...rules.map(({ name }) => `the rule ${name}`),
  ];
}

/** What may have made a stored row differ, each with its remedy (3). */
export function suspectsOf({ triggers, rules, policies }: TableObjects): string[] {
  const suspects: string[] = [];
  // A BEFORE trigger is the likeliest cause, so those are named first.
  const firstBefore = triggers.toSorted((a, b) => Number(b.isBeforeRow) - Number(a.isBeforeRow));
  for (const trigger of firstBefore.filter(({ isForEachRow }) => isForEachRow))
    suspects.push(`the trigger ${trigger.name} (${remedyFor(trigger)})`);
  for (const rule of rules.filter(({ isAlways }) => !isAlways))
    suspects.push(`the rule ${rule.name} (${remedyFor(rule)})`);
  return policies === null ? suspects : [...suspects, policySuspect(policies)];
}

export function policySuspect(policies: readonly Policy[]): string {
  const names = policies.map(({ name }) => name).join(', ');
  return `row-level security (widen the ${policies.length === 1 ? 'policy' : 'policies'} ${names}, ${BYPASS})`;
}

function remedyFor(object: Trigger | Rule): string {
  const kind = 'source' in object ? 'TRIGGER' : 'RULE';
  return `run ALTER TABLE ${object.table} DISABLE ${kind} ${object.name}, or ENABLE ALWAYS to accept its effect`;
}

function isDenied({ policies }: TableObjects, command: Policy['command']): boolean {
  const allows = (policy: Policy): boolean =>
    policy.isPermissive && (policy.command === command || policy.command === 'ALL');
  return policies !== null && !policies.some(allows);
}

/**
 * The harm that the text of a trigger's function shows, or null (2). Reading back would notice an
 * assignment only when it changes a row, and would never notice a write to another table.
 */
function evidentHarm(
  { source, isBeforeRow }: Trigger,
  { columns, others }: Writing,
): string | null {
  const body = source.replace(STRINGS_AND_COMMENTS, ' ');
  for (const [, spelled] of isBeforeRow ? body.matchAll(ASSIGNMENTS) : []) {
    const column = unquoted(spelled);
    if (columns.includes(column)) return `sets the column ${column}, which the job writes`;
  }
  for (const [, schema, spelled] of body.matchAll(WRITES)) {
    const isWritten = (other: TableName): boolean =>
      other.table === unquoted(spelled) && (!schema || other.schema === unquoted(schema));
    if (others.some(isWritten)) return `changes ${spelled}, which the job writes too`;
  }
  return null;
}

function unquoted(name: string): string {
  return name.startsWith('"') ? name.slice(1, -1) : name.toLowerCase();
}
