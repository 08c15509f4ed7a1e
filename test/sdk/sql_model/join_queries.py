"""Random subqueries and outer joins. Their sides differ in keys and nulls, by which the compiler chooses a rule."""

# Each has the columns k, v and t, like the queries of `queries.py`.
SIDES = (
    'SELECT k, v, id AS t FROM {table}',
    'SELECT k, v, id AS t FROM {table} WHERE id % 3 = 0',
    'SELECT id AS k, v, k AS t FROM {table}',
    'SELECT k, id AS v, v AS t FROM {table}',
    'SELECT k, max(v) AS v, count(*) AS t FROM {table} GROUP BY k',
    'SELECT k, v, 0 AS t FROM {table} WHERE v < 2 UNION ALL SELECT v, k, 1 FROM b WHERE id < 2',
)
CONDITIONS = (
    'x.k = y.k',
    'x.k IS NOT DISTINCT FROM y.k',
    'x.k = y.k AND x.v = y.v',
    'x.k = y.v + 1',
    'x.k = y.k AND x.t > 1',
    'x.k = y.k AND y.t > 1',
    'x.k = y.k AND x.v < y.v',
    'x.k = y.k AND x.v <> y.v AND x.t > 0',
    '(x.k - 1) * 0::DOUBLE = (y.v - 2) * 0::DOUBLE',
)
SHAPES = (
    'SELECT x.k, y.v, x.t FROM ({x}) x {outer} JOIN ({y}) y ON {on}',
    'SELECT x.k, count(y.v) AS v, count(*) AS t FROM ({x}) x {outer} JOIN ({y}) y ON {on} GROUP BY 1',
    'SELECT x.k, y.v, x.t FROM ({x}) x JOIN ({y}) y ON {on}',
    'FROM ({x}) x {existence} JOIN ({y}) y ON {on}',
    'FROM ({x}) x WHERE {no} EXISTS (FROM ({y}) y WHERE {on})',
    'SELECT k, (EXISTS (FROM ({y}) y WHERE {on}))::BIGINT AS v, t FROM ({x}) x',
    'FROM ({x}) x WHERE v {no} IN (SELECT v FROM ({y}) y)',
    'SELECT k, (v {no} IN (SELECT v FROM ({y}) y))::BIGINT AS v, t FROM ({x}) x',
    'SELECT k, (v {no} IN (SELECT k FROM ({y}) y WHERE t % 2 = 0))::BIGINT AS v, t FROM ({x}) x',
    'SELECT k, (v {no} IN (SELECT v FROM ({y}) y WHERE x.k = y.k))::BIGINT AS v, t FROM ({x}) x',
    'FROM ({x}) x WHERE v NOT IN (SELECT v FROM ({y}) y WHERE {on})',
    'SELECT k, ((k, v) IN (SELECT k, v FROM ({y}) y))::BIGINT AS v, t FROM ({x}) x',
    'FROM ({x}) x WHERE v < (SELECT max(v) FROM ({y}) y)',
)


def random_join(rng):
    return rng.choice(SHAPES).format(
        x=rng.choice(SIDES).format(table='a'),
        y=rng.choice(SIDES).format(table=rng.choice('abbb')),
        on=rng.choice(CONDITIONS),
        outer=rng.choice(['LEFT', 'LEFT', 'RIGHT', 'FULL']),
        existence=rng.choice(['SEMI', 'ANTI']),
        no=rng.choice(['', 'NOT']),
    )
