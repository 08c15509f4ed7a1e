/**
 * `jsonb`, which is held as JSON with PostgreSQL's digits and its order of keys.
 *
 * DuckDB's functions would read 1.50 as a double. So each number is first *wrapped* in a string that begins with a null
 * character, which no `jsonb` contains, and is unwrapped afterwards.
 */
import { constantOf } from '../constants.ts';
import { type Jsonb, jsonbText } from '../datums.ts';
import {
  asDecimal,
  formOf,
  inOneSpelling,
  numeric,
  rounded,
  TEXT_FORM,
  toFloat,
} from '../decimals.ts';
import { listOf } from '../ordering.ts';
import { refuse } from '../refusal.ts';
import {
  bind,
  duckType,
  elementOf,
  failIf,
  fill,
  literal,
  mapList,
  newVariable,
  TEXT,
  type Value,
} from '../values.ts';
import { type Call, constantText, each, INTEGERS, type Rule, type Rules } from './rule.ts';
import { inCommonEra } from './times.ts';

const STRING = '"(?:[^"\\\\]|\\\\.)*"';
const MARK = '"\\u0000';
const MARK_PATTERN = '"\\\\u0000';

export function wrapped(json: string): string {
  const marked = `regexp_replace(${json}::VARCHAR, '(${STRING})|(-?[0-9][0-9.]*)', '\\1${MARK_PATTERN}\\2"', 'g')`;
  return `replace(${marked}, '${MARK}"', '')::JSON`;
}

export function unwrapped(json: string): string {
  return `regexp_replace(${json}::VARCHAR, '${MARK_PATTERN}([^"]*)"', '\\1', 'g')::JSON`;
}

/** Without white space, trailing zeros or needless escapes, so that equal values have equal text. */
export function canonical(json: string): string {
  return `regexp_replace(json(${wrapped(json)})::VARCHAR, '(${MARK_PATTERN}-?\\d+)(?:\\.0*|(\\.\\d*[1-9])0*)"', '\\1\\2"', 'g')::JSON`;
}

/** PostgreSQL puts a space after each comma and colon, and writes escapes in lower case. */
function spaced(wrappedJson: string): string {
  const marked = `regexp_replace(${unwrapped(`json(${wrappedJson})`)}::VARCHAR, '(${STRING})|([,:])', '\\1' || chr(1) || '\\2' || chr(2), 'g')`;
  const text = `replace(replace(replace(${marked}, chr(1) || chr(2), ''), chr(1), ''), chr(2), ' ')`;
  const hasLetter = "regexp_matches(replace($1, '\\\\', ''), '\\\\u00[01][A-F]')";
  return fill(failIf(hasLetter, 'the text of a jsonb has a rare control character', '$1'), [text]);
}

export function jsonbToText(json: string): string {
  return spaced(wrapped(json));
}

/** What `->>` gives for a wrapped value. */
export function asText(json: string): string {
  return bind([json], (item) => {
    const scalar = `regexp_replace(json_extract_string(${item}, '$'), '^\\x00', '')`;
    return `CASE WHEN json_type(${item}) IN ('OBJECT', 'ARRAY') THEN ${spaced(item)} ELSE ${scalar} END`;
  });
}

/** A pointer would also take a number for an index. */
export function member(json: string, key: string): string {
  const pointer = `'/' || replace(replace(${key}, '~', '~0'), '/', '~1')`;
  return fill("CASE WHEN json_type($1) = 'OBJECT' THEN json_extract($1, $2) END", [json, pointer]);
}

function item(json: string, index: string): string {
  const position = 'CASE WHEN $2 < 0 THEN $2 + json_array_length($1)::BIGINT ELSE $2 END';
  return fill(`CASE WHEN json_type($1) = 'ARRAY' THEN json_extract($1, '/' || (${position})) END`, [
    json,
    index,
  ]);
}

function atPath({ args: [json, path] }: Pick<Call, 'args'>): string {
  let sql = wrapped(json.sql);
  for (const step of path.elements ?? refuse('a path that is not a constant')) {
    const key = constantText(step, 'a step of a path');
    if (!/^\s*[+-]?\d+$/.test(key)) sql = member(sql, step.sql);
    else
      sql = bind(
        [sql],
        (parent) => `coalesce(${member(parent, step.sql)}, ${item(parent, `(${BigInt(key)})`)})`,
      );
  }
  return sql;
}

/** `json['a'][0]`, whose subscripts are a path. */
export function jsonbSubscript(json: Value, subscripts: readonly Value[]): Value {
  const elements = subscripts.map((step) =>
    constantOf(constantText(step, 'a subscript of a jsonb'), TEXT),
  );
  return {
    sql: unwrapped(atPath({ args: [json, listOf(elements, { name: '_text', element: TEXT })] })),
    type: json.type,
  };
}

/** PostgreSQL holds a scalar as an array of one item, and its subscript shows that. */
function atIndex({ args: [json, index] }: Call): string {
  return bind([wrapped(json.sql), index.sql], (parent, place) => {
    const isScalar = `json_type(${parent}) NOT IN ('OBJECT', 'ARRAY')`;
    return `CASE WHEN ${isScalar} AND ${place} IN (0, -1) THEN ${parent} ELSE ${item(parent, place)} END`;
  });
}

function atKey({ args: [json, key] }: Call): string {
  return member(wrapped(json.sql), key.sql);
}

function items(json: string): string {
  return `json_extract(${json}, '$[*]')`;
}

function anyItem(list: string, test: (item: string) => string): string {
  const variable = newVariable();
  return `(len(list_filter(${list}, lambda ${variable}: ${test(variable)})) > 0)`;
}

/** `json @> wanted` for canonical JSON, which is false or null where that lacks a part. */
function contains(json: string, wanted: Jsonb): string {
  if (wanted.kind === 'scalar')
    return `(${json}::VARCHAR = ${canonical(literal(jsonbText(wanted)))}::VARCHAR)`;
  return bind([json], (parent) => {
    const parts =
      wanted.kind === 'object'
        ? wanted.members.map(([key, value]) => contains(member(parent, literal(key)), value))
        : wanted.items.map((value) => anyItem(items(parent), (found) => contains(found, value)));
    return `(${[`json_type(${parent}) = '${wanted.kind.toUpperCase()}'`, ...parts].join(' AND ')})`;
  });
}

function containment(json: Value, { constant }: Value): string {
  const wanted = (constant ?? refuse('containment of a jsonb that is not a constant')) as Jsonb;
  return bind([canonical(json.sql)], (whole) => {
    // Only at the top does an array contain a scalar.
    const choices: Jsonb[] =
      wanted.kind === 'scalar' ? [wanted, { kind: 'array', items: [wanted] }] : [wanted];
    const tests = choices.map((choice) => contains(whole, choice));
    return `CASE WHEN ${whole} IS NOT NULL THEN coalesce(${tests.join(' OR ')}, false) END`;
  });
}

function hasKey(json: string, key: string): string {
  return bind([`json(${wrapped(json)})`, key], (whole, name) => {
    const quoted = `to_json(${name})::VARCHAR`;
    const inArray = `list_contains(${mapList(items(whole), (found) => `${found}::VARCHAR`)}, ${quoted})`;
    const found = `CASE json_type(${whole}) WHEN 'OBJECT' THEN list_contains(json_keys(${whole}), ${name}) WHEN 'ARRAY' THEN ${inArray} ELSE ${whole}::VARCHAR = ${quoted} END`;
    return `CASE WHEN ${name} IS NOT NULL THEN ${found} END`;
  });
}

function hasKeys(word: string): Rule {
  return ({ args: [json, keys] }) => {
    const names = (keys.elements ?? []).map((key) => literal(constantText(key, 'a key')));
    if (names.length === 0) refuse('a list of keys that is empty or not a constant');
    return `(${names.map((name) => hasKey(json.sql, name)).join(` ${word} `)})`;
  };
}

export function requiring(kind: string, json: string, result: (json: string) => string): string {
  return bind([json], (whole) =>
    failIf(
      `json_type(${whole}) <> '${kind}'`,
      `a jsonb is not an ${kind.toLowerCase()}`,
      result(whole),
    ),
  );
}

/** The operand of a cast to a number or a boolean. Since PostgreSQL 18, the null of JSON gives NULL and not an error. */
function castOperand({ args: [{ sql }], translation }: Call): string {
  if (translation.definitions.settings.version < 18) return sql;
  return fill("CASE WHEN json_type($1) <> 'NULL' THEN $1 END", [sql]);
}

function number(call: Call): Value {
  const isOther = "NOT regexp_matches($1::VARCHAR, '^ *-?\\d')";
  const digits = fill(failIf(isOther, 'a jsonb is not a number', 'trim($1::VARCHAR)'), [
    castOperand(call),
  ]);
  return numeric(inOneSpelling(digits), TEXT_FORM);
}

/** `to_jsonb`, as text. NULL stays NULL. */
export function jsonOf(value: Value): string {
  const { sql, type } = value;
  if (type.element) return jsonArray(mapList(sql, (element) => jsonOf(elementOf(element, value))));
  if (['jsonb', 'bool', ...INTEGERS].includes(type.name)) return `${sql}::VARCHAR`;
  if (type.labels || ['text', 'varchar', 'unknown', 'uuid'].includes(type.name))
    return `to_json(${sql})::VARCHAR`;
  if (type.name === 'date' || type.name === 'timestamp')
    return `to_json(replace(${inCommonEra(sql)}::VARCHAR, ' ', 'T'))::VARCHAR`;
  if (type.name === 'numeric' && formOf(value).hasFixedScale)
    return `${asDecimal(value).sql}::VARCHAR`;
  return refuse(
    `a jsonb from ${type.name === 'numeric' ? 'a numeric without a fixed scale; round it' : `the type ${type.name}`}`,
  );
}

export function jsonArray(texts: string): string {
  const filledIn = mapList(texts, (text) => `coalesce(${text}, 'null')`);
  return fill(
    "'[' || CASE WHEN len($1) = 0 THEN '' ELSE list_aggregate($1, 'string_agg', ',') END || ']'",
    [filledIn],
  );
}

/** PostgreSQL keeps the last value of a key, and sorts the keys by their length and then by their bytes. */
function buildObject({ args }: Call): string {
  if (args.length % 2 === 1) refuse('jsonb_build_object() with an odd number of arguments');
  const members = new Map<string, Value>();
  for (let place = 0; place < args.length; place += 2) {
    if (!/^(?:text|unknown)$/.test(args[place].type.name))
      refuse('a key of jsonb_build_object() that is not text');
    members.set(constantText(args[place], 'a key of jsonb_build_object()'), args[place + 1]);
  }
  const inOrder = ([left]: [string, Value], [right]: [string, Value]): number =>
    Buffer.byteLength(left) - Buffer.byteLength(right) ||
    Buffer.compare(Buffer.from(left), Buffer.from(right));
  const parts = [...members]
    .sort(inOrder)
    .map(
      ([key, value]) =>
        `${literal(`${JSON.stringify(key)}:`)} || coalesce(${jsonOf(value)}, 'null')`,
    );
  return `('{' || ${parts.join(" || ',' || ")} || '}')::JSON`;
}

const TYPE_NAME =
  "CASE left(trim($1::VARCHAR), 1) WHEN '{' THEN 'object' WHEN '[' THEN 'array' WHEN '\"' THEN 'string' WHEN 'n' THEN 'null' " +
  "WHEN 't' THEN 'boolean' WHEN 'f' THEN 'boolean' ELSE CASE WHEN $1 IS NOT NULL THEN 'number' END END";

export const JSONB: Rules = {
  '->(jsonb,text)': (call) => unwrapped(atKey(call)),
  '->>(jsonb,text)': (call) => asText(atKey(call)),
  '->(jsonb,int4)': (call) => unwrapped(atIndex(call)),
  '->>(jsonb,int4)': (call) => asText(atIndex(call)),
  ...each(['#>(jsonb,_text)', 'jsonb_extract_path(jsonb,_text)'], (call) =>
    unwrapped(atPath(call)),
  ),
  ...each(['#>>(jsonb,_text)', 'jsonb_extract_path_text(jsonb,_text)'], (call) =>
    asText(atPath(call)),
  ),
  '=(jsonb,jsonb)': ({ args }) =>
    `(${args.map(({ sql }) => `${canonical(sql)}::VARCHAR`).join(' = ')})`,
  '<>(jsonb,jsonb)': ({ args }) =>
    `(${args.map(({ sql }) => `${canonical(sql)}::VARCHAR`).join(' <> ')})`,
  '@>(jsonb,jsonb)': ({ args }) => containment(args[0], args[1]),
  '<@(jsonb,jsonb)': ({ args }) => containment(args[1], args[0]),
  '?(jsonb,text)': ({ args }) => hasKey(args[0].sql, args[1].sql),
  '?|(jsonb,_text)': hasKeys('OR'),
  '?&(jsonb,_text)': hasKeys('AND'),
  'jsonb_typeof(jsonb)': TYPE_NAME,
  'jsonb_array_length(jsonb)': ({ args }) =>
    requiring('ARRAY', args[0].sql, (json) => `json_array_length(${json})::INTEGER`),
  'numeric(jsonb)': number,
  'float8(jsonb)': (call) => toFloat(number(call), 'DOUBLE'),
  ...each(
    INTEGERS.map((type) => `${type}(jsonb)`),
    (call) => `${rounded(number(call), 0).sql}::${duckType(call.type)}`,
  ),
  'bool(jsonb)': (call) =>
    fill(
      failIf(
        "json_type($1) <> 'BOOLEAN'",
        'a jsonb is not a boolean',
        "trim($1::VARCHAR) = 'true'",
      ),
      [castOperand(call)],
    ),
  'to_jsonb(anyelement)': ({ args }) => `${jsonOf(args[0])}::JSON`,
  'jsonb_build_object(any)': buildObject,
  'jsonb_build_array(any)': ({ args }) => `${jsonArray(`[${args.map(jsonOf).join(', ')}]`)}::JSON`,
};

export const JSONB_SETS: Rules = {
  'jsonb_array_elements(jsonb)': ({ args }) =>
    mapList(requiring('ARRAY', wrapped(args[0].sql), items), unwrapped),
  'jsonb_array_elements_text(jsonb)': ({ args }) =>
    mapList(requiring('ARRAY', wrapped(args[0].sql), items), asText),
  'jsonb_object_keys(jsonb)': ({ args }) =>
    requiring('OBJECT', args[0].sql, (json) => `json_keys(${json})`),
};
