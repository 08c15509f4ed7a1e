/** Derives the cases of the differential test from the tables of accepted signatures. */
import {
  AGGREGATES,
  SCALARS,
  SET_RETURNING,
  WINDOW_FUNCTIONS,
} from '../../../../src/views/translation/signatures/accepted.ts';
import { literal } from '../../../../src/views/translation/values.ts';
import { SAMPLES } from './samples.ts';

export interface Case {
  readonly signature: string;
  readonly kind: 'scalar' | 'aggregate' | 'window';
  /** Over the columns a1, a2 and so on. */
  readonly expression: string;
  /** The names of their samples. */
  readonly columns: readonly string[];
}

/** The name of samples, or after `=` a constant. */
type Argument = string;

const texts = (...constants: string[]): Argument[] =>
  constants.map((text) => `=${literal(text)}::text`);
const numbers = (...constants: number[]): Argument[] => constants.map((number) => `=(${number})`);
const split = (list: string): Argument[] => texts(...list.split(' '));

/** The samples that stand for a type. */
const STAND_INS: Readonly<Record<string, readonly string[]>> = {
  numeric: ['numeric', 'cents'],
  any: ['text', 'cents', 'bool', 'int4'],
  anyelement: ['text', 'cents', 'int4'],
  anynonarray: ['int4', 'cents', 'bool', 'date', 'mood'],
  anyenum: ['mood'],
  anyarray: ['_int4', '_text', '_numeric', '_mood'],
  anycompatible: ['int4', 'text', 'numeric'],
  anycompatiblearray: ['_int4', '_text', '_numeric'],
};

const LINEAR = split(
  'b ^a c$ [a-c]+ (a)(b*) \\d+\\.?\\d* \\s+ [^,]+ (.),(.) ^(?:a.)c{1,2} [[:digit:]-]+ \\\\ é',
);
const REGULAR = [
  ...LINEAR,
  ...split('^(a|ab)(c|bc)?$ a.b ^$ (ab)+?c \\S\\D []A] [A-C]{2} ^\\w+$ \\W [[:alpha:]]{2}'),
];
const NEVER_EMPTY = split(', \\s+ [a-b] ^a b*c');
const DATE_FIELDS = 'epoch century day decade dow doy isodow isoyear month quarter week YEAR';
const CLOCK_FIELDS = 'hour minute second milliseconds microseconds';
const ZONES = split('UTC America/New_York Asia/Kathmandu Europe/Berlin Etc/GMT+5');
const UNITS = split('second minute hour day week month quarter year');
const PATHS = ['{a}', '{ab,a,-1,b}', '{0}', '{1,0}', '{}', '{abc,1}'].map(
  (path) => `='${path}'::text[]`,
);
const CONTAINED = [
  '{"a": 1.5}',
  '"a"',
  '1',
  '[]',
  '{}',
  '["b", "a"]',
  '[[3]]',
  '{"abc": [{"b": 3}]}',
  '{"b": null}',
  '{"ab": {"a": 1}}',
];
const TIME_PATTERNS = texts(
  'YYYY-MM-DD HH24:MI:SS.US',
  'Month MONTH month Mon MON mon, Day DAY Dy dy|',
  'FMMonth FMDD, FMYYYY FMDay FMHH12:FMMI am PM FMYY FMMS',
  'IYYY-"W"IW-ID "Q"Q WW DDD D YY HH MS yyyymmdd',
  'W DDth FMDDTH',
);
const NUMBER_PATTERNS = texts(
  ...'999 9 000 FM999 FM0000 999.99 990.00 FM999.99 FM990.00 FM9.90 FM90.09 9,999,999.99 FM$999,999,990.00 $0,000 FM990.0% 9099 9G999D99'.split(
    ' ',
  ),
);

/** The arguments of the signatures that need constants, or particular samples. The first match counts. */
const ARGUMENTS: readonly (readonly [RegExp, ...(readonly Argument[] | null)[]])[] = [
  [/^(?:round|trunc)\(numeric,/, ['numeric', 'cents', 'wide'], numbers(0, 1, 2, 4, -1, -3)],
  [/^(?:var|stddev)\w*\(int4/, ['modest4']],
  [/^(?:var|stddev)\w*\(int8/, ['modest8']],
  [/^text::interval/, ['spans']],
  [/^to_(?:date|timestamp)\(text/, ['dated'], texts('YYYY-MM-DD')],
  [/^to_timestamp\(float8/, ['seconds']],
  [/^date_bin\(/, ["=interval '15 minutes'", "=interval '7 days'"]],
  [/^chr\(/, ['small', 'int4']],
  [/^generate_subscripts\(/, ['_text'], ['small']],
  [/^\|\|\(jsonb,jsonb/, ['object'], ['object']],
  [/^-\(jsonb/, ['object']],
  [/^to_char\(interval/, ['elapsed'], texts('HH24:MI:SS', 'mi ss')],
  [/^to_char\(float8/, null, NUMBER_PATTERNS.slice(3, 13)],
  [/^regexp_(?:like|match)\(text,text,text/, null, split('(a)(b*) ^A'), texts('i')],
  [/^regexp_matches\(text,text,text/, null, [...NEVER_EMPTY, ...split('(.),(.?)')], split('g gi')],
  [/^regexp_(?:like|substr|matches)\(/, null, LINEAR.slice(3, 9)],
  [/^regexp_count\(/, null, NEVER_EMPTY],
  [/^text::/, ['spelled']],
  [/^numeric::text/, ['cents']],
  [/^(?:substr|substring|left|right|[lr]pad|repeat)\(text,int4/, null, ['small']],
  [/^(?:split_part)\(/, null, null, ['small']],
  [/^array_(?:length|lower|upper)\(/, null, ['small']],
  [/^array_to_string\(/, ['_int4', '_text', '_mood']],
  [/^make_date\(/, ['small', '=2024'], ['small'], ['small']],
  [/^generate_series\(int4/, ['small'], ['small'], ['small']],
  [/^format\(/, texts('<%s> 100%%')],
  [/^concat\(/, ['text', 'cents', 'bool', 'bpchar', 'timestamp', 'jsonb']],
  [
    /^(?:to_jsonb|jsonb_build_array|jsonb_agg)\(/,
    ['text', 'cents', 'bool', 'jsonb', '_text', 'mood', 'date', 'timestamp'],
  ],
  [/^!?~~\*?\(/, null, ['text', ...texts('a%', '%B_', '_', 'a\\%', '%É', '__x')]],
  [/^!?~\*?\(/, null, REGULAR.filter((pattern) => !pattern.includes('é'))],
  [/^(?:substring|regexp_match)\(text,text/, null, LINEAR],
  [/^regexp_replace\(text,text,text\)/, null, LINEAR, texts('<\\1\\&\\\\\\x>')],
  [/^regexp_replace\(/, null, NEVER_EMPTY, texts('-'), split('g gi')],
  [/^regexp_split_to/, null, split(', \\s+ [a-b] b*c c$')],
  [/^timezone\(/, ZONES],
  [/^date_trunc\(.*,text\)/, split('hour day month'), null, ZONES.slice(0, 3)],
  [/^date_trunc\(/, UNITS],
  [/^(?:extract|date_part)\(text,date\)/, split(DATE_FIELDS)],
  [/^(?:extract|date_part)\(text,time\)/, split(`epoch ${CLOCK_FIELDS}`)],
  [/^(?:extract|date_part)\(text,interval/, split(`epoch year month day ${CLOCK_FIELDS}`)],
  [/^(?:extract|date_part)\(/, split(`${DATE_FIELDS} ${CLOCK_FIELDS}`)],
  [
    /^[+-]\(timestamptz,interval/,
    null,
    ['interval', "=interval '1 day'", "=interval '-1 month 1 day 2 hours'"],
  ],
  [/^to_char\(timestamp/, null, TIME_PATTERNS],
  [/^to_char\(numeric/, null, NUMBER_PATTERNS],
  [/^to_char\(/, null, NUMBER_PATTERNS.slice(3, 7)],
  [/^#>>?\(/, null, PATHS],
  [/^->>?\(jsonb,int4/, null, ['small']],
  [/^<@\(jsonb/, CONTAINED.slice(0, 3).map((json) => `=${literal(json)}::jsonb`)],
  [/^@>\(jsonb/, null, CONTAINED.map((json) => `=${literal(json)}::jsonb`)],
  [/^\?[|&]\(/, null, ["='{a,b}'::text[]"]],
  [/^string_agg\(/, null, texts(', ')],
  [/^ntile\(/, numbers(1, 3)],
  [/^(?:lag|lead|nth_value)\(\w+,int4/, null, numbers(2)],
];

/** The cases that are no plain calls. Each has its expression, and then its columns. */
const WRITTEN: Readonly<Record<string, readonly (readonly string[])[]>> = {
  'numeric(numeric,int4)': ['numeric', 'cents'].flatMap((samples) =>
    ['4,2', '12,4', '3,0'].map((digits) => [`a1::numeric(${digits})`, samples]),
  ),
  'varchar(varchar,int4,bool)': [['a1::varchar(2)', 'varchar']],
  'bpchar(bpchar,int4,bool)': [
    ['concat(a1::char(2), a1::char(6), 1)', 'text'],
    ['a1::char(2)', 'bpchar'],
  ],
  'like_escape(text,text)': [["a1 LIKE '%!%' ESCAPE '!' OR a1 LIKE '%\\x' ESCAPE ''", 'text']],
  'similar_to_escape(text)': [["a1 SIMILAR TO '(a|b)_*[c.]' OR a1 SIMILAR TO '%3.5'", 'text']],
  'jsonb_extract_path(jsonb,_text)': [["jsonb_extract_path(a1, 'ab', 'a', '1')", 'jsonb']],
  'jsonb_extract_path_text(jsonb,_text)': [["jsonb_extract_path_text(a1, 'ab', 'a')", 'jsonb']],
  'jsonb_build_object(any)': [
    ["jsonb_build_object('bb', a1, 'c', a2, 'a\"', 1, 'c', a2)::text", 'cents', 'text'],
  ],
  'generate_series(int8,int8)': [['generate_series(a1::int8, a2)', 'small', 'small']],
  'generate_series(int8,int8,int8)': [
    ['generate_series(a1::int8, a2, a3)', 'small', 'small', 'small'],
  ],
  'generate_series(timestamp,timestamp,interval)': ['1 month', '-20 days', '700 hours'].map(
    (step) => [
      `generate_series(timestamp '2024-01-31 10:00', timestamp '2024-01-31 10:00' + a1 * interval '9 days', '${step}')`,
      'small',
    ],
  ),
  'generate_series(timestamptz,timestamptz,interval)': ['1 month', '1 day', '700 hours'].map(
    (step) => [
      `generate_series(date '2024-01-31', date '2024-01-31' + a1 * 9, '${step}')`,
      'small',
    ],
  ),
  'timestamp(timestamp,int4)': [['a1::timestamp(0)', 'timestamp']],
  'timestamptz(timestamptz,int4)': [['a1::timestamptz(2)', 'timestamptz']],
  'make_timestamp(int4,int4,int4,int4,int4,float8)': [
    ['make_timestamp(2024, a1, a2, 0, 0, 0)', 'small', 'small'],
    ['make_timestamp(a1, 2, 28, a1, a2, abs(a2) / 3.0)', 'small', 'small'],
  ],
  'make_interval(int4,int4,int4,int4,int4,int4,float8)': [
    ['make_interval(a1, a2, a1, a2, a1, a2, a1 / 7.0)', 'small', 'small'],
    ['make_interval(days => a1)', 'int4'],
  ],
  'jsonb_each(jsonb)': [
    [
      '(SELECT jsonb_agg(ARRAY[to_jsonb(key), value] ORDER BY n) FROM jsonb_each(a1) WITH ORDINALITY e (key, value, n))',
      'jsonb',
    ],
  ],
  'jsonb_each_text(jsonb)': [
    [
      '(SELECT array_agg(key || value ORDER BY n) FROM jsonb_each_text(a1) WITH ORDINALITY e (key, value, n))',
      'jsonb',
    ],
  ],
  'jsonb_object_agg(any,any)': [
    [
      'jsonb_object_agg(a1, a2 ORDER BY place) FILTER (WHERE a1 IS NOT NULL)::text',
      'text',
      'cents',
    ],
    ['jsonb_object_agg(a1, a2 ORDER BY place)::text', 'int4', 'jsonb'],
  ],
  'mode(anyelement)': ['small', 'mood', 'numeric'].map((samples) => [
    'mode() WITHIN GROUP (ORDER BY a1 DESC)',
    samples,
  ]),
  'count()': [['count(*)', 'int4']],
  'percentile_cont(float8,float8)': ['0.5', '0.9', '0'].map((fraction) => [
    `percentile_cont(${fraction}) WITHIN GROUP (ORDER BY a1 DESC)`,
    'float8',
  ]),
  'percentile_disc(float8,anyelement)': ['numeric', 'mood'].map((samples) => [
    'percentile_disc(0.3) WITHIN GROUP (ORDER BY a1)',
    samples,
  ]),
};
for (const name of ['now', 'transaction_timestamp', 'statement_timestamp']) {
  Object.assign(WRITTEN, {
    [`${name}()`]: [[`a1 < ${name}() - interval '1 hour'`, 'timestamptz']],
  });
}

function combinations(choices: readonly (readonly Argument[])[]): Argument[][] {
  const [first, ...rest] = choices;
  if (first === undefined) return [[]];
  return first.flatMap((choice) => combinations(rest).map((others) => [choice, ...others]));
}

function spelled(name: string, operands: readonly string[], signature: string): string {
  if (signature.includes('::'))
    return `${operands[0]}::${SAMPLES[name === 'anyenum' ? 'mood' : name].sqlType}`;
  if (/^\w/.test(name)) return `pg_catalog."${name}"(${operands.join(', ')})`;
  return operands.length === 1 ? `${name} ${operands[0]}` : operands.join(` ${name} `);
}

function casesOf(signature: string, kind: Case['kind']): Case[] {
  if (Object.hasOwn(WRITTEN, signature))
    return WRITTEN[signature].map(([expression, ...columns]) => ({
      signature,
      kind,
      expression,
      columns,
    }));
  const [name, list] = signature.includes('::')
    ? signature.split('::').reverse()
    : signature.slice(0, -1).split('(');
  const types = list.split(',').filter(Boolean);
  const [, ...given] = ARGUMENTS.find(([pattern]) => pattern.test(signature)) ?? [];
  const choices = types.map(
    (type, place) =>
      given[place] ??
      (place > 0 && type === 'int4' && given[1]?.[0] === 'small'
        ? ['small']
        : (STAND_INS[type] ?? [type])),
  );
  const isPolymorphic = (place: number): boolean => /^any(?:array|compatible)/.test(types[place]);
  const agree = (chosen: Argument[]): boolean =>
    new Set(
      chosen.filter((_, place) => isPolymorphic(place)).map((samples) => samples.replace('_', '')),
    ).size <= 1;
  return combinations(choices)
    .filter(agree)
    .map((chosen) => {
      const columns: string[] = [];
      const operands = chosen.map((argument) =>
        argument[0] === '=' ? argument.slice(1) : `a${columns.push(argument)}`,
      );
      let expression = spelled(name, operands, signature);
      if (/^(?:string|array|jsonb)_agg$/.test(name))
        expression = expression.replace(/\)$/, ' ORDER BY place DESC)');
      return { signature, kind, expression, columns: columns.length > 0 ? columns : ['int4'] };
    });
}

export const CASES: readonly Case[] = [
  ...[...SCALARS.keys(), ...SET_RETURNING.keys()].flatMap((signature) =>
    casesOf(signature, 'scalar'),
  ),
  ...[...AGGREGATES.keys()].flatMap((signature) => casesOf(signature, 'aggregate')),
  ...[...WINDOW_FUNCTIONS.keys()].flatMap((signature) => casesOf(signature, 'window')),
];
