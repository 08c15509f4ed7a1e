/**
 * Translates PostgreSQL's `jsonb` operators and functions into DuckDB's SQL. A `jsonb` is held as
 * JSON text with PostgreSQL's digits and order of keys.
 *
 * DuckDB's functions would read 1.50 as a double. So each number is first *wrapped* in a string
 * that begins with a null character, which no `jsonb` contains, and is unwrapped afterwards:
 * `[1.50]` becomes `["\u00001.50"]`.
 *
 * The functions here take and return SQL. `fill` and `bind` (`values.ts`) insert operands into it.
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

/** Regular expressions for a JSON string and a number. */
const STRING = '"(?:[^"\\\\]|\\\\.)*"';
const NUMBER = '-?[0-9][0-9.]*';
/** The start of a wrapped number, as text and as a regular expression. */
const MARK = '"\\u0000';
const MARK_PATTERN = '"\\\\u0000';
/** A step of a path that may be the index of an array. */
const INTEGER_STEP = /^\s*[+-]?\d+$/;

export function wrapped(json: string): string {
  // Strings are matched too, to skip their digits. Each gets an empty wrapper, which is then
  // removed.
  const marked = `regexp_replace(${json}::VARCHAR, '(${STRING})|(${NUMBER})', '\\1${MARK_PATTERN}\\2"', 'g')`;
  return `replace(${marked}, '${MARK}"', '')::JSON`;
}

export function unwrapped(json: string): string {
  return `regexp_replace(${json}::VARCHAR, '${MARK_PATTERN}([^"]*)"', '\\1', 'g')::JSON`;
}

/**
 * Wrapped JSON without white space, trailing zeros or needless escapes, so that equal values have
 * equal text.
 */
export function canonical(json: string): string {
  const wholePart = `(${MARK_PATTERN}-?\\d+)`;
  const fraction = '(?:\\.0*|(\\.\\d*[1-9])0*)'; // captured up to its last digit that is not zero
  return `regexp_replace(json(${wrapped(json)})::VARCHAR, '${wholePart}${fraction}"', '\\1\\2"', 'g')::JSON`;
}

/** Prints JSON as PostgreSQL does, with a space after each comma and colon. */
function spaced(wrappedJson: string): string {
  const compact = unwrapped(`json(${wrappedJson})`);
  // Each separator is put between chr(1) and chr(2), and the latter becomes the space. A string
  // gets an empty pair instead, which is removed.
  const marked = `regexp_replace(${compact}::VARCHAR, '(${STRING})|([,:])', '\\1' || chr(1) || '\\2' || chr(2), 'g')`;
  const text = `replace(replace(replace(${marked}, chr(1) || chr(2), ''), chr(1), ''), chr(2), ' ')`;
  // PostgreSQL would write an escape such as \u001F in lower case.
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

/**
 * The value of a key. The type is checked because a JSON pointer such as `/0` also indexes arrays.
 */
export function member(json: string, key: string): string {
  const pointer = `'/' || replace(replace(${key}, '~', '~0'), '/', '~1')`;
  return fill("CASE WHEN json_type($1) = 'OBJECT' THEN json_extract($1, $2) END", [json, pointer]);
}

/** An item of an array. A negative index counts from the end. */
function item(json: string, index: string): string {
  const position = 'CASE WHEN $2 < 0 THEN $2 + json_array_length($1)::BIGINT ELSE $2 END';
  const template = `CASE WHEN json_type($1) = 'ARRAY' THEN json_extract($1, '/' || (${position})) END`;
  return fill(template, [json, index]);
}

function atPath({ args: [json, path] }: Pick<Call, 'args'>): string {
  let sql = wrapped(json.sql);
  for (const step of path.elements ?? refuse('a path that is not a constant')) {
    const key = constantText(step, 'a step of a path');
    if (INTEGER_STEP.test(key)) {
      const index = `(${BigInt(key)})`;
      sql = bind(
        [sql],
        (parent) => `coalesce(${member(parent, step.sql)}, ${item(parent, index)})`,
      );
    } else {
      sql = member(sql, step.sql);
    }
  }
  return sql;
}

/** `json['a'][0]`, whose subscripts are a path. */
export function jsonbSubscript(json: Value, subscripts: readonly Value[]): Value {
  const elements = subscripts.map((step) =>
    constantOf(constantText(step, 'a subscript of a jsonb'), TEXT),
  );
  const path = listOf(elements, { name: '_text', element: TEXT });
  return { sql: unwrapped(atPath({ args: [json, path] })), type: json.type };
}

/**
 * `json -> 0`. PostgreSQL stores a scalar as an array of one item, so 0 and -1 return the scalar.
 */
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

/** `json @> wanted`, where `json` is canonical. The result may be null instead of false. */
function contains(json: string, wanted: Jsonb): string {
  if (wanted.kind === 'scalar')
    return `(${json}::VARCHAR = ${canonical(literal(jsonbText(wanted)))}::VARCHAR)`;
  return bind([json], (parent) => {
    const parts =
      wanted.kind === 'object'
        ? wanted.members.map(([key, value]) => contains(member(parent, literal(key)), value))
        : wanted.items.map((value) => anyItem(items(parent), (found) => contains(found, value)));
    const hasSameKind = `json_type(${parent}) = '${wanted.kind.toUpperCase()}'`;
    return `(${[hasSameKind, ...parts].join(' AND ')})`;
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

/** `json ? key`, which also finds a string in an array, or the string itself. */
function hasKey(json: string, key: string): string {
  return bind([`json(${wrapped(json)})`, key], (whole, name) => {
    const quoted = `to_json(${name})::VARCHAR`;
    const inArray = `list_contains(${mapList(items(whole), (found) => `${found}::VARCHAR`)}, ${quoted})`;
    const found = `CASE json_type(${whole}) WHEN 'OBJECT' THEN list_contains(json_keys(${whole}), ${name}) WHEN 'ARRAY' THEN ${inArray} ELSE ${whole}::VARCHAR = ${quoted} END`;
    return `CASE WHEN ${name} IS NOT NULL THEN ${found} END`;
  });
}

function hasKeys(word: 'AND' | 'OR'): Rule {
  return ({ args: [json, keys] }) => {
    const names = (keys.elements ?? []).map((key) => literal(constantText(key, 'a key')));
    if (names.length === 0) refuse('a list of keys that is empty or not a constant');
    return `(${names.map((name) => hasKey(json.sql, name)).join(` ${word} `)})`;
  };
}

/** Applies `result` to the JSON, and fails the query if that is of another kind. */
export function requiring(
  kind: 'ARRAY' | 'OBJECT',
  json: string,
  result: (json: string) => string,
): string {
  const message = `a jsonb is not an ${kind.toLowerCase()}`;
  return bind([json], (whole) =>
    failIf(`json_type(${whole}) <> '${kind}'`, message, result(whole)),
  );
}

/**
 * The operand of a cast to a number or a boolean. Since PostgreSQL 18, the null of JSON gives NULL
 * and not an error.
 */
function castOperand({ args: [{ sql }], translation }: Call): string {
  if (translation.definitions.settings.version < 18) return sql;
  return fill("CASE WHEN json_type($1) <> 'NULL' THEN $1 END", [sql]);
}

function number(call: Call): Value {
  const isOther = "NOT regexp_matches($1::VARCHAR, '^ *-?\\d')";
  const template = failIf(isOther, 'a jsonb is not a number', 'trim($1::VARCHAR)');
  const digits = fill(template, [castOperand(call)]);
  return numeric(inOneSpelling(digits), TEXT_FORM);
}

function toBoolean(call: Call): string {
  const isOther = "json_type($1) <> 'BOOLEAN'";
  const template = failIf(isOther, 'a jsonb is not a boolean', "trim($1::VARCHAR) = 'true'");
  return fill(template, [castOperand(call)]);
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
  if (type.name !== 'numeric') refuse(`a jsonb from the type ${type.name}`);
  if (!formOf(value).hasFixedScale)
    refuse('a jsonb from a numeric without a fixed scale; round it');
  return `${asDecimal(value).sql}::VARCHAR`;
}

/** Joins a list of JSON texts into the text of an array. */
export function jsonArray(texts: string): string {
  const filledIn = mapList(texts, (text) => `coalesce(${text}, 'null')`);
  return fill(
    "'[' || CASE WHEN len($1) = 0 THEN '' ELSE list_aggregate($1, 'string_agg', ',') END || ']'",
    [filledIn],
  );
}

/**
 * PostgreSQL keeps the last value of a key, and sorts the keys by their length and then by their
 * bytes.
 */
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
  const parts = [...members].sort(inOrder).map(([key, value]) => {
    const label = literal(`${JSON.stringify(key)}:`);
    return `${label} || coalesce(${jsonOf(value)}, 'null')`;
  });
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
  'bool(jsonb)': toBoolean,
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
