-- One query for each form that a view may have. All must equal PostgreSQL under changes.
CREATE TYPE state AS ENUM ('new', 'paid', 'done');
CREATE TABLE shops (id int PRIMARY KEY, name text NOT NULL, city varchar(9), code char(5));
CREATE TABLE sales (id int PRIMARY KEY, shop int, price numeric(8, 2), rate numeric, n int NOT NULL, state state, at timestamptz, day date);
CALL fill_tables();
CREATE FUNCTION net(gross numeric, tax numeric DEFAULT 0.19) RETURNS numeric LANGUAGE sql STRICT AS 'SELECT round(gross / (1 + tax), 2)';
CREATE FUNCTION total(int) RETURNS numeric LANGUAGE sql BEGIN ATOMIC SELECT sum(price) FROM sales WHERE shop = $1; END;
CREATE FUNCTION sales_of(wanted int) RETURNS TABLE (id int, price numeric) LANGUAGE sql AS $$ SELECT id, price FROM sales WHERE shop = wanted; $$;

SELECT s.id, s.name || '!' AS name, count(*) FILTER (WHERE state > 'new') AS paid, round(avg(price), 2) AS mean, sum(n) / 7 AS weeks
FROM shops s JOIN sales ON shop = s.id GROUP BY s.id;
CREATE VIEW priced AS SELECT id, shop, net(price) AS net, price * rate AS cost FROM sales WHERE state IN ('paid', 'new');
CREATE MATERIALIZED VIEW by_city AS SELECT city, sum(net) AS net, max(cost) AS cost FROM priced LEFT JOIN shops ON shops.id = shop GROUP BY 1;
SELECT id, total(id), net(tax => 0.07, gross => id) FROM shops;
SELECT s.name, x.* FROM shops s, sales_of(s.id) x;
SELECT id, name, price FROM shops FULL JOIN sales USING (id);
SELECT a.id, b.name, c.n FROM shops a, shops b RIGHT JOIN sales c ON c.shop = b.id WHERE a.id = c.n;
SELECT DISTINCT ON (shop) shop, id, price FROM sales ORDER BY shop, price DESC, id;
SELECT DISTINCT state, n % 2 AS odd FROM sales;
SELECT id, rate FROM sales ORDER BY rate DESC, id LIMIT 5 OFFSET 1;
SELECT n FROM sales ORDER BY n FETCH FIRST 3 ROWS WITH TIES;
SELECT id, rank() OVER (PARTITION BY shop ORDER BY state DESC), sum(price) OVER (ORDER BY id ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING EXCLUDE CURRENT ROW) AS near,
  count(*) OVER (ORDER BY n RANGE 2 PRECEDING) AS ranged, max(n) OVER (ORDER BY n GROUPS BETWEEN 1 FOLLOWING AND 2 FOLLOWING) AS next FROM sales;
SELECT shop, 100.0 * sum(price) / sum(sum(price)) OVER () AS share FROM sales GROUP BY shop HAVING count(*) > 1;
SELECT shop, state, grouping(shop, state), count(*) FROM sales GROUP BY ROLLUP (shop, state);
SELECT to_char(date_trunc('month', at), 'YYYY-MM') AS month, count(DISTINCT shop), string_agg(state::text, ',' ORDER BY id) FROM sales GROUP BY date_trunc('month', at);
SELECT count(*), min(state), coalesce(sum(price), 0) AS total FROM sales WHERE n > 99;
SELECT id FROM shops WHERE id NOT IN (SELECT shop FROM sales WHERE n > 8) OR EXISTS (SELECT FROM sales WHERE shop = shops.id AND price > 9);
SELECT id, price > ALL (SELECT rate FROM sales WHERE id < 4) AS most, (shop, n) IN (SELECT n, shop FROM sales) AS mirrored FROM sales;
SELECT id, (SELECT max(price) / 3 FROM sales WHERE shop = s.id) AS third, ARRAY(SELECT n FROM sales WHERE shop = s.id ORDER BY id DESC) AS counts FROM shops s;
SELECT shop, (SELECT name FROM shops WHERE id = shop) FROM sales GROUP BY shop;
SELECT s.id, best.price FROM shops s LEFT JOIN LATERAL (SELECT price FROM sales WHERE shop = s.id ORDER BY price DESC NULLS LAST LIMIT 2) best ON true;
SELECT price FROM sales UNION SELECT id FROM shops UNION ALL SELECT 0.125 EXCEPT ALL SELECT rate FROM sales;
WITH big AS (SELECT * FROM sales WHERE n > 3) SELECT a.id, b.id AS other FROM big a JOIN big b ON a.shop = b.shop AND (a.n, a.id) < (b.n, b.id);
WITH RECURSIVE chain AS (SELECT id, 1 AS depth, price::numeric FROM sales UNION ALL SELECT shop, depth + 1, chain.price * 1.5 FROM chain JOIN sales USING (id) WHERE depth < 3) SELECT * FROM chain;
SELECT id, word, place FROM shops, unnest(string_to_array(name, ' ')) WITH ORDINALITY AS words (word, place);
SELECT id, generate_series(1, n / 4) AS step FROM sales;
SELECT label, count(id) FROM (VALUES (1, 'one'), (2.0, 'two')) AS labels (number, label) LEFT JOIN sales ON n = number GROUP BY label;
SELECT id, CASE state WHEN 'new' THEN 1 WHEN 'paid' THEN price END AS due, nullif(n, 3), greatest(rate, price, 5), shop IS DISTINCT FROM n AS differs,
  (ARRAY[n, shop])[n - 2] AS item, (ARRAY[n, shop, 1])[n - 3:2] AS part, n = ANY (ARRAY(SELECT 1) || shop) AS listed, (price > 5) IS NOT TRUE AS cheap FROM sales;
SELECT id, code, code = 'Ab c ' AS is_first, city::char(2) AS short, id::char(3) || '.' AS number FROM shops;
SELECT id FROM sales WHERE n <> 3 AND 12 / (n - 3) > 1 AND CASE WHEN shop = 2 THEN true ELSE price / (shop - 2) > 0 END;
SELECT id FROM sales WHERE at < now() - interval '1 day' AND day < current_date - 7 AND at <= date_trunc('month', current_date) - interval '1 month'
  AND day < current_date - interval '1 year';
SELECT id, extract(year FROM at) < extract(year FROM now()) - 1 AS old, date_part('year', day) = date_part('year', current_date) + 1 AS next,
  rate < extract(year FROM current_date) AS low, n < extract(year FROM now())::int - 2020 AS few, at < date_trunc('hour', now()) AS past FROM sales;
SELECT id, CASE WHEN n > 5 AND shop IN (SELECT unnest(string_to_array(CASE WHEN n > 5 THEN '1,2,' || n ELSE 'x' END, ',')::int[])) THEN 1 END AS listed,
  n <> ALL (SELECT generate_series(1, shop)) AS beyond FROM sales;
SELECT (jsonb_build_array(n / 5, state))[1] AS state, count(DISTINCT (shop, n > 4)) FROM sales GROUP BY 1;
SELECT id, key, value FROM sales, jsonb_each_text(jsonb_build_object('price', price, 'day', day));
SELECT id, count(*) OVER (ORDER BY at RANGE interval '500 hours' PRECEDING) FROM sales;
SELECT var_pop(100000000 + n::float8), stddev(1e9 + n::float8) FROM sales;
SELECT shop, sum(12 / (n - 3)) FILTER (WHERE n <> 3) AS total, string_agg(DISTINCT (12 / (n - 3))::text, ', ') FILTER (WHERE n <> 3) AS listed,
  max(12 / (shop - 2)) FILTER (WHERE shop <> 2) OVER () AS most FROM sales GROUP BY shop;
