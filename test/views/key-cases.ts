/** Views over the tables of `drawn-changes.ts` and of `OBJECTS`, and what their analysis must say. */

export const OBJECTS = `
  CREATE COLLATION loose (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
  CREATE SEQUENCE counter;
  CREATE FOREIGN DATA WRAPPER nowhere;
  CREATE SERVER nowhere FOREIGN DATA WRAPPER nowhere;
  CREATE FOREIGN TABLE remote (id int) SERVER nowhere;
  CREATE VIEW digits AS SELECT generate_series(1, 9) AS k;
  CREATE TABLE heap (id int);
  CREATE TABLE parent (id int PRIMARY KEY);
  CREATE TABLE child (other int PRIMARY KEY) INHERITS (parent);
  CREATE MATERIALIZED VIEW sums AS SELECT x, sum(y) AS total FROM b GROUP BY x WITH NO DATA;
  CREATE FUNCTION opaque(int, int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN 1; END';
  CREATE OPERATOR ### (leftarg = int, rightarg = int, function = opaque);
  CREATE AGGREGATE folded(int) (sfunc = opaque, stype = int);
  CREATE FUNCTION opaque(int) RETURNS date LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
  CREATE CAST (int AS date) WITH FUNCTION opaque(int);
  CREATE FUNCTION size_of_b() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM b';
  CREATE FUNCTION elsewhere() RETURNS bigint LANGUAGE sql SET search_path FROM CURRENT AS 'SELECT count(*) FROM b';
  CREATE FUNCTION size_of_sums() RETURNS bigint RETURN (SELECT count(*) FROM sums);
  CREATE FUNCTION in_tokyo() RETURNS date SET timezone = 'Asia/Tokyo' RETURN current_date;
  CREATE FUNCTION as_of(day date = current_date) RETURNS date IMMUTABLE RETURN day`;

const NO_COLUMN = 'none of its columns can be found from a changed row';

/** The key and the tables that it does not cover, or why there is none. */
export const KEYS: readonly (readonly [string, string])[] = [
  ['id', 'SELECT b.x, b.id AS other, a.id FROM a JOIN b ON b.id = a.x'],
  [
    'id',
    'SELECT a.x, a.id, count(c.y) FROM a LEFT JOIN b ON b.x = a.id LEFT JOIN c ON c.id = b.y GROUP BY a.id',
  ],
  ['x, y', 'SELECT x, y, count(*) FROM d GROUP BY x, y'],
  ['y', 'SELECT b.y, count(*) FROM a LEFT JOIN b ON b.id = a.x GROUP BY 1'],
  ['x', 'SELECT x, count(*) FROM a FULL JOIN b USING (x) GROUP BY 1'],
  ['id', 'SELECT a.id, boss.y FROM a, a boss WHERE boss.id IN (a.x, a.y)'],
  [
    'id',
    'SELECT id FROM a WHERE NOT EXISTS (SELECT FROM b WHERE b.x = a.y) AND x IN (SELECT y FROM c)',
  ],
  ['id without b', 'SELECT id FROM a WHERE x NOT IN (SELECT y FROM b)'],
  ['id without b', 'SELECT id FROM a WHERE x = ALL (SELECT y FROM b WHERE id = 1)'],
  ['id', 'SELECT id, l.y FROM a, LATERAL (SELECT y FROM b WHERE b.x = a.x ORDER BY id LIMIT 1) l'],
  [
    'id',
    'SELECT id, l.* FROM a, LATERAL (SELECT count(*), (SELECT y FROM c WHERE id = a.x) FROM b WHERE x = a.id) l',
  ],
  ['id', 'SELECT id, e FROM a, unnest(ARRAY(SELECT y FROM b WHERE b.x = a.id)) e'],
  ['x', 'SELECT id, x, rank() OVER (PARTITION BY x ORDER BY y) FROM a'],
  ['x', 'SELECT DISTINCT ON (x) id, x FROM a ORDER BY x, id'],
  ['x', 'SELECT y, x, count(*) FROM a GROUP BY x, ROLLUP (y)'],
  [NO_COLUMN, 'SELECT x::bigint AS wide, count(*) FROM a GROUP BY x, ROLLUP (x::bigint)'],
  ['x', 'SELECT x FROM a UNION SELECT y FROM b UNION ALL SELECT NULL FROM c'],
  ['k', 'SELECT r.k FROM digits l LEFT JOIN digits r ON r.k = l.k AND r.k IN (SELECT x FROM c)'],
  ['k', 'SELECT l.k FROM digits l FULL JOIN digits r ON r.k = l.k AND r.k < 3 JOIN c ON x = r.k'],
  [
    'k',
    'SELECT k FROM (SELECT k AS x, k FROM digits UNION SELECT k, -k FROM digits) u JOIN c USING (x)',
  ],
  [
    'k without c',
    'SELECT k, count FROM digits, c, LATERAL (SELECT count(*) FROM b WHERE id = k AND x = c.x) l',
  ],
  ['id', 'SELECT id, total FROM a LEFT JOIN sums USING (x)'],
  ['id without b', 'SELECT a.id, size_of_b() FROM a JOIN b USING (x)'],
  ['id without heap', 'SELECT id FROM a JOIN heap USING (id)'],
  ['its tables have no usable primary key', 'SELECT id FROM parent'],
  ['day', "SELECT date_trunc('day', t) AS day, sum(x) FROM a GROUP BY 1"],
  [
    'day',
    "SELECT (t AT TIME ZONE 'Asia/Tokyo' + '-1 day +2 hours')::date AS day, sum(x) FROM a GROUP BY 1",
  ],
  [
    'day',
    "SELECT day, sum(x) FROM generate_series(timestamp '2024-03-01', '2024-03-09', '1 day') day LEFT JOIN a ON t::date = day GROUP BY 1",
  ],
  ['t', 'SELECT t, sum(x) FROM a GROUP BY 1'],
  ['k', `SELECT coalesce(upper(s), 'it''s \\ é') AS k, sum(x) FROM a GROUP BY 1`],
  ['k', `SELECT to_jsonb(s) #>> '{}' AS k, sum(x) FROM a GROUP BY 1`],
  [
    'k',
    "SELECT CASE s::varchar WHEN 'a' THEN nullif(x, 3) WHEN 'B' THEN -y ELSE least(x, y) END AS k FROM a",
  ],
  [
    'k',
    "SELECT concat(s::varchar IN ('a', 'b'), x NOT IN (1, 2), NOT x > 4 OR y IS NULL, id) AS k FROM a",
  ],
  [
    'k',
    'SELECT upper(l.s) || l.id AS k FROM a JOIN (SELECT id, s::text COLLATE "und-x-icu" FROM b) l USING (id)',
  ],
  ['s', 'SELECT s::char(4), sum(x) FROM a GROUP BY 1'],
  ['s', 'SELECT s, count(*) FROM a JOIN b USING (s) GROUP BY 1'],
  ['s', 'SELECT a.s::text, b.x + 0.5::float AS f FROM a JOIN b USING (s)'],
  ['n', 'SELECT a.n::text, b.x + 0.5::float AS f FROM a JOIN b USING (n)'],
  [NO_COLUMN, 'SELECT n::text, count(*) FROM a GROUP BY a.n'],
  [NO_COLUMN, 'SELECT s::text FROM (SELECT s FROM a UNION SELECT s FROM b) u'],
  [NO_COLUMN, 'SELECT s::text COLLATE loose, count(*) FROM a GROUP BY 1'],
  [
    'id without b',
    'SELECT a.id FROM a JOIN (SELECT s::text COLLATE loose FROM b) l ON l.s = a.s::text',
  ],
  [NO_COLUMN, 'SELECT x::float, ARRAY[y], count(*) FROM a GROUP BY 1, 2'],
  ['it has a LIMIT', 'SELECT id FROM a ORDER BY x LIMIT 3'],
  ['it has a window without PARTITION BY', 'SELECT id, rank() OVER (ORDER BY x) FROM a'],
  ['it has an aggregate without GROUP BY', "SELECT 'all' AS label, count(*) FROM a"],
  [
    'it has a recursive query',
    'WITH RECURSIVE r AS (SELECT 1 AS id UNION SELECT x FROM a JOIN r USING (id)) TABLE r',
  ],
];

/** The hidden input of an expression over the table a. */
export const HIDDEN_INPUTS: readonly (readonly [string | null, string])[] = [
  [null, "json_agg(to_char(t, 'YY') || current_setting('TimeZone') || x || current_user)"],
  [null, "max(s) || max(age(t, t))::text || 'now'"],
  ['the current time', 'now()'],
  ['the current time', 'localtime'],
  ['the date', "'now'::text::date"],
  ['the date', "coalesce(part, 'Today')::timestamp"],
  ['the date', 'age(t)'],
  ['the date', 'as_of()'],
  ['the date', 'now()::date - current_timestamp::date'],
  ['the current time', 'now()::date - now()'],
  ['the current time', "(now() AT TIME ZONE 'Asia/Tokyo')::date"],
  ['the current time', 'current_timestamp(0)::date'],
  ['the current time', 'clock_timestamp()::date'],
  ['the current time', "'now'::text::timestamp"],
  ['the current time', 'in_tokyo()'],
  ['the function random()', 'random()'],
  ['the function pg_get_userbyid(oid)', 'pg_get_userbyid(x)'],
  ['the function schema_to_xml(name,bool,bool,text)', "schema_to_xml('public', true, true, '')"],
  ['the function cases.opaque(int4,int4)', 'x ### x'],
  ['the function cases.opaque(int4,int4)', 'folded(x)'],
  ['the function cases.opaque(int4)', 'x::date'],
  ['the function cases.elsewhere()', 'elsewhere()'],
  ['the system catalogs', 'x::regclass::text'],
  ['the system catalog pg_catalog.pg_tables', '(SELECT count(*) FROM pg_tables)'],
  ['the foreign table cases.remote', '(TABLE remote)'],
  ['the sequence cases.counter', '(SELECT last_value FROM counter)'],
  ['a system column', 'xmin'],
  ['TABLESAMPLE', '(SELECT count(*) FROM b TABLESAMPLE SYSTEM (50))'],
  ['the stored rows of the materialized view cases.sums', 'size_of_sums()'],
  ['the stored rows of the materialized view cases.sums', '(SELECT json_agg(r) FROM sums r (k))'],
];
