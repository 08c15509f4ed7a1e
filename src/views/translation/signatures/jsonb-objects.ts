/**
 * Translates the PostgreSQL functions that build or take apart `jsonb` objects into DuckDB's SQL:
 * `||`, `-`, `jsonb_object_agg` and `jsonb_each`.
 *
 * They all work on a list of members, each a struct of the key `k` and the value `v`. While DuckDB
 * parses the JSON, its numbers are *wrapped* in strings, so that they keep their digits
 * (`jsonb.ts`).
 */
import { refuse } from '../refusal.ts';
import { bind, failIf, mapList, TEXT } from '../values.ts';
import { asText, jsonOf, member, requiring, unwrapped, wrapped } from './jsonb.ts';
import { printed } from './printing.ts';
import type { AggregateCall, Call, Rule, Rules } from './rule.ts';
import { joined } from './text.ts';

/** The types that may be the key of `jsonb_object_agg`, besides enums. */
const KEY_TYPE = /^(?:text|varchar|uuid|int\d)$/;

/** The list of an object's members. `convert` gets each wrapped value. */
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

/**
 * Builds an object from a list of members. Like PostgreSQL, it keeps the last value of a key, and
 * sorts the keys by their length and then by their bytes.
 */
function objectOf(list: string): string {
  return bind([`list_reverse(${list})`], (lastFirst) =>
    bind([lastFirst, mapList(lastFirst, (found) => `${found}.k`)], (all, keys) => {
      const ranked = mapList(
        `list_distinct(${keys})`,
        (key) => `struct_pack(n := strlen(${key}), k := ${key})`,
      );
      const texts = mapList(`list_sort(${ranked})`, (key) => {
        const lastValue = `${all}[list_position(${keys}, ${key}.k)].v`;
        return `to_json(${key}.k)::VARCHAR || ':' || coalesce(${lastValue}, 'null')`;
      });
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
  if (!KEY_TYPE.test(key.type.name) && !key.type.labels)
    refuse(`a key of jsonb_object_agg() of the type ${key.type.name}`);
  const name = bind([printed(key, translation)], (text) =>
    failIf(`${text} IS NULL`, 'field name must not be null', text),
  );
  const pair = `struct_pack(k := ${name}, v := ${jsonOf(value)})`;
  return objectOf(aggregate('list', [pair], sorted()));
}

function merged({ args: [first, second] }: Call): string {
  return bind([first.sql, second.sql], (left, right) => {
    const all = `list_concat(${memberTexts(left)}, ${memberTexts(right)})`;
    return `CASE WHEN ${left} IS NOT NULL AND ${right} IS NOT NULL THEN ${objectOf(all)} END`;
  });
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
