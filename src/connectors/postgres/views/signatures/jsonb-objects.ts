/** The members of `jsonb` objects. The comment in `jsonb.ts` says what a wrapped value is. */
import { refuse } from '../refusal.ts';
import { bind, failIf, mapList, TEXT } from '../values.ts';
import { asText, jsonOf, member, requiring, unwrapped, wrapped } from './jsonb.ts';
import { printed } from './printing.ts';
import type { AggregateCall, Call, Rule, Rules } from './rule.ts';
import { joined } from './text.ts';

/** A list of `k` and `v`, which are a key and what `convert` makes of its wrapped value. */
function members(json: string, convert: (value: string) => string): string {
  return requiring('OBJECT', wrapped(json), (whole) =>
    mapList(
      `json_keys(${whole})`,
      (key) => `struct_pack(k := ${key}, v := ${convert(member(whole, key))})`,
    ),
  );
}

function memberTexts(json: string): string {
  return members(json, (value) => `${unwrapped(value)}::VARCHAR`);
}

/** PostgreSQL keeps the last value of a key, and sorts the keys by their length and then by their bytes. */
function objectOf(list: string): string {
  return bind([`list_reverse(${list})`], (lastFirst) =>
    bind([lastFirst, mapList(lastFirst, (found) => `${found}.k`)], (all, keys) => {
      const ranked = mapList(
        `list_distinct(${keys})`,
        (key) => `struct_pack(n := strlen(${key}), k := ${key})`,
      );
      const texts = mapList(
        `list_sort(${ranked})`,
        (key) =>
          `to_json(${key}.k)::VARCHAR || ':' || coalesce(${all}[list_position(${keys}, ${key}.k)].v, 'null')`,
      );
      return `('{' || ${joined(texts, "','")} || '}')::JSON`;
    }),
  );
}

export function objectAgg({
  aggregate,
  args: [key, value],
  sorted,
  translation,
}: AggregateCall): string {
  if (!/^(?:text|varchar|uuid|int\d)$/.test(key.type.name) && !key.type.labels)
    refuse(`a key of jsonb_object_agg() of the type ${key.type.name}`);
  const name = bind([printed(key, translation)], (text) =>
    failIf(`${text} IS NULL`, 'field name must not be null', text),
  );
  return objectOf(
    aggregate('list', [`struct_pack(k := ${name}, v := ${jsonOf(value)})`], sorted()),
  );
}

function merged({ args }: Call): string {
  return bind(
    args.map(({ sql }) => sql),
    (left, right) =>
      `CASE WHEN ${left} IS NOT NULL AND ${right} IS NOT NULL THEN ${objectOf(`list_concat(${memberTexts(left)}, ${memberTexts(right)})`)} END`,
  );
}

function withoutKey({ args: [json, key] }: Call): string {
  return bind([json.sql, key.sql], (whole, name) => {
    const others = `list_filter(${memberTexts(whole)}, lambda __member: __member.k <> ${name})`;
    return `CASE WHEN ${name} IS NOT NULL THEN ${objectOf(others)} END`;
  });
}

/** For an array or a scalar these fail, although PostgreSQL may have a result. */
export const JSONB_OBJECTS: Rules = {
  '||(jsonb,jsonb)': merged,
  '-(jsonb,text)': withoutKey,
};

function memberRows(valueType: string, convert: (value: string) => string): Rule {
  return ({ args, type }) => ({
    sql: members(args[0].sql, convert),
    type,
    fields: { k: TEXT, v: { name: valueType } },
  });
}

export const MEMBER_SETS: Rules = {
  'jsonb_each(jsonb)': memberRows('jsonb', unwrapped),
  'jsonb_each_text(jsonb)': memberRows('text', asText),
};
