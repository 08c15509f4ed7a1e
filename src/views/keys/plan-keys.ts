/** A view's refresh key and key queries, as a pure function of its definition. */
import type { Relation } from '../definition/definitions.ts';
import { nodesOf } from '../definition/node-tree.ts';
import type { InputTable, KeyQuery, ViewAnalysis } from './analysis.ts';
import { type Candidate, chooseKey, fromKey, type Key } from './choose-key.ts';
import type { Step } from './deduction.ts';
import type { Facts } from './facts.ts';
import { Unprovable } from './formula.ts';
import { missingIndexes } from './indexes.ts';
import type { Inputs } from './inputs.ts';
import { keyQueryOf, rowColumnsOf } from './key-query.ts';
import type { Proof, QueryLineage } from './level.ts';
import { newProof } from './query-lineage.ts';
import { equalsSql, isKeyType, typeSql } from './value-types.ts';

type KeyPlan = Pick<ViewAnalysis, 'tables' | 'key' | 'keyObstacle' | 'missingIndexes'>;

function inputTable({ oid, schema, table }: Relation, keyQuery: KeyQuery | null): InputTable {
  return { oid, schema, table, keyQuery };
}

function withoutKey({ tables }: Inputs, keyObstacle: string): KeyPlan {
  return {
    tables: tables.map((table) => inputTable(table, null)),
    key: [],
    keyObstacle,
    missingIndexes: [],
  };
}

function candidatesOf(view: Relation, { columns }: QueryLineage, { types }: Facts): Candidate[] {
  return view.columns.flatMap(({ name, number, type: oid }) => {
    const term = columns[number - 1];
    const type = types.get(oid);
    return term && type && isKeyType(type) ? [{ name, type, term }] : [];
  });
}

/** The lookups of the key queries, and those with which the server computes the rows of a key. */
function lookupsOf({ columns, routes }: Key, { changes }: QueryLineage, facts: Facts): Step[] {
  const values = [...routes.values()].flat().flatMap(({ path }) => path);
  const ofView = changes.flatMap(({ occurrence, formula }) =>
    fromKey(columns, formula, facts).lookups.filter((step) => step.occurrence === occurrence),
  );
  return [...ofView, ...values.flatMap(({ steps }) => steps)];
}

function obstacleOf({ barriers }: Proof): string {
  if (barriers.size > 0) return `it has ${new Intl.ListFormat('en').format(barriers)}`;
  return 'none of its columns can be found from a changed row';
}

function provenPlan(view: Relation, inputs: Inputs, facts: Facts): KeyPlan {
  const direct = inputs.tables.filter((table) => !inputs.readByFunctions.has(table));
  if (direct.length === 0) return withoutKey(inputs, 'its tables are read by functions');
  const traceable = direct.filter((table) => rowColumnsOf(table, facts).length > 0);
  if (traceable.length === 0) return withoutKey(inputs, 'its tables have no usable primary key');
  const proof = newProof(facts);
  const lineage = proof.lineageOf(nodesOf(view.tree)[0], null);
  const changes = lineage.changes.filter(({ occurrence }) => traceable.includes(occurrence.table));
  const key = chooseKey(candidatesOf(view, lineage, facts), changes, lineage, proof);
  if (key === null) return withoutKey(inputs, obstacleOf(proof));
  return {
    tables: inputs.tables.map((table) => {
      const routes = key.routes.get(table) ?? [];
      return inputTable(table, routes.length === 0 ? null : keyQueryOf(routes, key.columns, facts));
    }),
    key: key.columns.map(({ name, type }) => ({
      name,
      type: typeSql(type),
      equals: equalsSql(type, facts),
    })),
    keyObstacle: null,
    missingIndexes: missingIndexes(lookupsOf(key, lineage, facts), proof),
  };
}

export function planKeys(view: Relation, inputs: Inputs, facts: Facts): KeyPlan {
  if (inputs.hidden.length > 0) return withoutKey(inputs, `it depends on ${inputs.hidden[0]}`);
  if (inputs.tables.length === 0) return withoutKey(inputs, 'it reads no table');
  try {
    return provenPlan(view, inputs, facts);
  } catch (error) {
    if (error instanceof Unprovable) return withoutKey(inputs, error.message);
    throw error;
  }
}
