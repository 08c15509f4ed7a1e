-- Gives every empty table 24 rows. The values come from small ranges, so that joins find partners and groups have several rows.
CREATE PROCEDURE public.fill_tables() LANGUAGE plpgsql AS $$
DECLARE
  found record;
  is_empty bool;
BEGIN
  PERFORM set_config('session_replication_role', 'replica', true);
  FOR found IN SELECT conrelid::regclass AS name, conname FROM pg_constraint WHERE contype = 'c' AND conrelid <> 0 AND conislocal LOOP
    EXECUTE format('ALTER TABLE %s DROP CONSTRAINT %I', found.name, found.conname);
  END LOOP;
  FOR found IN
    SELECT c.oid::regclass AS name, string_agg(quote_ident(attname), ', ' ORDER BY attnum) AS columns,
      string_agg(format('(%s)::%s', CASE
        WHEN NOT attnotnull AND NOT t.typnotnull THEN format('CASE WHEN random() < 0.85 THEN %s END', value) ELSE value END,
        format_type(atttypid, atttypmod)), ', ' ORDER BY attnum) AS items
    FROM pg_class c JOIN pg_attribute ON attrelid = c.oid JOIN pg_type t ON t.oid = atttypid
      JOIN pg_type base ON base.oid = coalesce(nullif(t.typbasetype, 0), t.oid),
      LATERAL (SELECT CASE WHEN EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisunique AND attnum = indkey[0])
        THEN 'n' ELSE '(1 + random() * 9)::int' END AS number) numbers,
      LATERAL (SELECT CASE
        WHEN base.typname IN ('numeric', 'float4', 'float8') THEN format('%s + round(random()::numeric, 2)', number)
        WHEN base.typcategory = 'N' THEN number
        WHEN base.typcategory = 'S' THEN format('chr(64 + %s) || %L', number, 'b c')
        WHEN base.typcategory = 'B' THEN 'random() < 0.6'
        WHEN base.typcategory = 'D' THEN 'timestamp ''2022-01-05'' + random() * interval ''170 days'''
        WHEN base.typcategory = 'E' THEN format('(enum_range(NULL::%s))[1 + n %% 2]', base.oid::regtype)
        WHEN base.typcategory = 'A' THEN '''{}'''
        WHEN base.typname = 'uuid' THEN 'md5(n::text)'
        WHEN base.typname LIKE 'json%' THEN 'format(''{"a": %s}'', n)'
        ELSE '''''' END AS value) chosen
    WHERE relkind IN ('r', 'p') AND NOT relispartition AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
      AND relnamespace NOT IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace)
    GROUP BY c.oid ORDER BY c.oid
  LOOP
    EXECUTE format('SELECT NOT EXISTS (SELECT FROM %s)', found.name) INTO is_empty;
    CONTINUE WHEN NOT is_empty;
    BEGIN
      EXECUTE format('INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE SELECT %s FROM generate_series(1, 24) n ON CONFLICT DO NOTHING',
        found.name, found.columns, found.items);
    EXCEPTION WHEN data_exception OR integrity_constraint_violation OR cannot_coerce THEN
      RAISE NOTICE '% stays empty: %', found.name, SQLERRM; -- the report counts the views without rows
    END;
  END LOOP;
END $$
