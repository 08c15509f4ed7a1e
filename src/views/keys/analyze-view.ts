/** Works out how the server can keep a view current. It accepts every view. */
import { present } from '../../core/index.ts';
import type { Relation } from '../definition/definitions.ts';
import { readViewSql, relationsBelow } from '../definition/view-sql.ts';
import type { Catalog } from '../session.ts';
import type { ViewAnalysis } from './analysis.ts';
import { type Facts, readFacts } from './facts.ts';
import { inputsOf, nameOf } from './inputs.ts';
import { planKeys } from './plan-keys.ts';
import { stampsOf } from './stamps.ts';

/** The connection must not be in a transaction. */
export async function analyzeView(catalog: Catalog, oid: number): Promise<ViewAnalysis> {
  const facts = await readFacts(catalog, oid);
  const view = present(facts.relations.get(oid), 'the view');
  const { sql, replaced, kept } = await readViewSql(catalog, view, facts.relations);
  const inputs = inputsOf(view, kept, facts);
  const schemas = new Set([...facts.operators.values()].map(({ schema }) => schema));
  schemas.delete('pg_catalog');
  return {
    sql,
    operatorSchemas: [...schemas],
    relations: [...facts.relations.keys()],
    routines: [...facts.routines.keys()],
    innerMaterializedViews: [...replaced].filter(({ kind }) => kind === 'm').map(nameOf),
    restriction: restrictionOf([view, ...replaced], facts),
    hiddenInputs: inputs.hidden,
    readsDate: inputs.readsDate,
    stamps: stampsOf(view, facts),
    ...planKeys(view, inputs, facts),
  };
}

/** A definition runs with the rights of the job's user, and no longer with those of its owner. */
function restrictionOf(views: readonly Relation[], { relations }: Facts): string | null {
  for (const view of views) {
    const { runsAs } = view;
    if (runsAs === null) continue;
    const table = relationsBelow(view, relations).find(
      ({ exemptRoles }) => exemptRoles?.includes(runsAs) === false,
    );
    if (table !== undefined)
      return `the row-level security of ${nameOf(table)} applies to ${runsAs}, who owns ${nameOf(view)}`;
  }
  return null;
}
