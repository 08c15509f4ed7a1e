"""Random queries over the tables a and b. Every subquery has the integer columns k, v and t."""

TABLES = ('SELECT k, v, epoch(ts)::BIGINT AS t FROM a', 'SELECT k, v, epoch(ts)::BIGINT AS t FROM b')
AGGREGATES = (
    'sum(v)', 'count(*)', 'count(v)', 'min(v)', 'max(t)', 'count(DISTINCT v)', 'sum(v) FILTER (t % 2 = 0)',
    'floor(avg(v) * 8 + 0.001)', 'median(v) * 2', 'sum(v / 4) * 4', 'sum(v::DECIMAL(9,2))',
)  # fmt: skip
CHOICES = {
    'f': AGGREGATES,
    'g': AGGREGATES,
    'side': ('INNER', 'LEFT', 'RIGHT', 'FULL'),
    'on': ('x.k = y.k', 'x.k = y.k AND x.v < y.v', 'x.k = y.k AND y.t BETWEEN x.t - 3 AND x.t + 4', 'x.t = y.t + 1'),
    'no': ('', 'NOT'),
    'op': ('UNION', 'UNION ALL', 'EXCEPT', 'EXCEPT ALL', 'INTERSECT', 'INTERSECT ALL'),
    'rank': ('row_number', 'rank', 'dense_rank'),
    'by': ('k', 't // 5'),
    'hop': ('t // 3 - i', '(t // 3 + 2 * i) * 3', 't - nullif(i, 0)', 'i - t', 't * i'),
    'starts': (
        'unnest(range(t // 3 - 2, t // 3 + 1))', 'unnest(range(t, t - 3, -1))', 'unnest([t // 3, t // 3 - 2])',
        't // 3 - unnest([0, 2])', 'unnest([t, v])', 'unnest([t]) + 0 * coalesce(unnest([1, 2]), 0)',
    ),
}  # fmt: skip
SHAPES = (
    'SELECT k, v + 1 AS v, t FROM ({x}) WHERE v <> 3',
    'SELECT {by} AS k, ({f})::BIGINT AS v, ({g})::BIGINT AS t FROM ({x}) GROUP BY 1',
    'SELECT count(*) AS k, ({f})::BIGINT AS v, ({g})::BIGINT AS t FROM ({x})',
    'SELECT k, ({f})::BIGINT AS v, grouping(k) AS t FROM ({x}) GROUP BY ROLLUP (k)',
    'SELECT DISTINCT k, v % 2 AS v, t // 5 AS t FROM ({x})',
    'SELECT DISTINCT ON (k) k, v, t FROM ({x}) ORDER BY k, v DESC, t',
    'SELECT x.k, y.v, x.t FROM ({x}) x {side} JOIN ({y}) y ON {on}',
    'SELECT y.k, x.v, y.t FROM ({x}) x {side} JOIN ({y}) y ON {on}',
    'SELECT x.k, y.t AS v, x.t FROM ({x}) x ASOF LEFT JOIN ({y}) y ON x.k = y.k AND x.t >= y.t',
    'SELECT y.k, y.t AS v, x.t FROM ({x}) x ASOF {side} JOIN ({y}) y ON x.k = y.k AND x.t >= y.t',
    'SELECT x.k, y.v, z.t FROM ({x}) x, ({y}) y, ({z}) z WHERE x.k = z.k AND y.t = z.t AND x.v <> y.v',
    'FROM ({x}) x WHERE {no} EXISTS (FROM ({y}) y WHERE {on})',
    'FROM ({x}) WHERE v {no} IN (SELECT k FROM ({y}) WHERE t % 3 = 0)',
    'SELECT k, (SELECT max(y.v) FROM ({y}) y WHERE {on}) AS v, t FROM ({x}) x',
    '({x}) {op} ({y})',
    'FROM ({x}) QUALIFY {rank}() OVER (PARTITION BY {by} ORDER BY v DESC, t, k) <= 2',
    'FROM ({x}) QUALIFY v = max(v) OVER (PARTITION BY {by})',
    'SELECT k, (sum(v) OVER (PARTITION BY {by} ORDER BY t))::BIGINT AS v, t FROM ({x})',
    'FROM ({x}) ORDER BY v, t DESC, k LIMIT 4 OFFSET 1',
    'SELECT k, u AS v, t FROM ({x}), unnest([k, v]) n(u)',
    'SELECT {hop} AS k, ({f})::BIGINT AS v, ({g})::BIGINT AS t FROM ({x}), range(-1, 2) r(i) GROUP BY 1',
    'SELECT s AS k, ({f})::BIGINT AS v, count(*) AS t FROM (SELECT *, {starts} AS s FROM ({x})) GROUP BY 1',
)

# These depend on the order of a table, which is defined only while it has no deletes.
ORDERED = (
    'first(id)', 'last(id)', 'last(v) FILTER (v > 0)', 'list(id)[2]',
    "hash(string_agg(id::VARCHAR, ',')) % 1000", 'hash(list(v)) % 1000',
)  # fmt: skip


def ordered_tables(rng):
    """For `random_query`: the tables, grouped with aggregates that depend on the order of their rows."""
    shape = 'SELECT k, ({})::BIGINT AS v, ({})::BIGINT AS t FROM {} GROUP BY k'
    return [shape.format(*rng.sample(ORDERED, 2), table) for table in 'ab']


def random_query(rng, depth, tables=TABLES):
    if depth == 0:
        return rng.choice(tables)
    parts = {name: rng.choice(options) for name, options in CHOICES.items()}
    x, y, z = (random_query(rng, one, tables) for one in (depth - 1, rng.randrange(depth), 0))
    return rng.choice(SHAPES).format(x=x, y=y, z=z, **parts)


def random_script(rng):
    """Views, each of which may read the earlier ones, and two or three queries over them."""
    views, tables = {}, list(TABLES)
    for name in ('first_view', 'second_view')[: rng.choice([1, 2])]:
        views[name] = random_query(rng, 1, tables)
        tables += [f'SELECT k, v, t FROM {name}'] * 4
    return views, [random_query(rng, rng.choice([0, 1, 1]), tables) for _ in range(rng.choice([2, 3]))]


def random_edit(rng, script):
    """Some edits keep the meaning of a script, and some change it only slightly."""
    views, (first, *others) = script
    name, other_query = rng.choice(list(views)), random_query(rng, 1, [f'SELECT k, v, t FROM {one}' for one in views])
    return rng.choice([
        (views, [f'/* edited */ {first}', *others]),
        ({**views, name: f'FROM ({views[name]})'}, [first, *others]),
        ({**views, name: f'FROM ({views[name]}) WHERE v <> 2'}, [first, *others]),
        (views, [f'SELECT k, v + 1 AS v, t FROM ({first})', *others]),
        (views, [*others, first]),
        (views, [other_query, *others]),
        (views, [first, *others, other_query]),
    ])  # fmt: skip


def random_keyed_query(rng):
    """A full join or a UNION ALL of groups. Small differences decide whether it has a key."""
    group = 'SELECT {}, count(*) AS n FROM {} GROUP BY ALL'
    x, y = (group.format(rng.choice(['k, 0 AS v', 'k, 1 AS v', 'k, v % 2 AS v']), table) for table in 'ab')
    on = rng.choice(['x.k = y.k', 'x.k IS NOT DISTINCT FROM y.k']) + rng.choice(['', *[' AND x.v = y.v'] * 3])
    on += rng.choice(['', '', '', ' AND x.n < y.n'])
    joined = f'SELECT coalesce(y.k, x.k) AS k, coalesce(x.v, y.v) AS v, x.n FROM ({x}) x FULL JOIN ({y}) y ON {on}'
    query = rng.choice([joined, joined, f'{x} UNION ALL {y}'])
    return rng.choice(['{}', '{}', 'SELECT DISTINCT k, v FROM ({})', 'FROM ({}), range(2)']).format(query)


RANKED_CALLS = (
    'min(v)', 'max(v)', 'max(t) FILTER (v % 2 = 0)', 'min(DISTINCT v + t)', 'arg_max(id, (v, id))', 'arg_min(v, id)',
    'first(v ORDER BY t DESC, id, v)', 'last(id ORDER BY v NULLS FIRST, id) FILTER (k > 0)', 'bool_or(v > 30)',
    'count(DISTINCT v)', 'count(DISTINCT (k, v)) FILTER (t % 2 = 0)', 'sum(DISTINCT v)', 'sum(DISTINCT v / 4) * 4',
    'floor(avg(DISTINCT t) * 8 + 0.001)', 'count(*)', 'sum(v)', 'sum(v / 4) * 4',
)  # fmt: skip
RANKED_SHAPES = (
    'SELECT {by}, ({f})::BIGINT FROM ({x}) GROUP BY 1',
    'SELECT {by}, ({f})::BIGINT, ({g})::BIGINT, ({h})::BIGINT FROM ({x}) GROUP BY 1',
    'SELECT ({f})::BIGINT, ({g})::BIGINT FROM ({x})',
    'SELECT k, v FROM ({x}) ORDER BY {order}, k LIMIT {n} OFFSET {m}',
    'SELECT DISTINCT ON (k) k, v, t FROM ({x}) ORDER BY k, {order}, t',
    'SELECT k, v, row_number() OVER ({partition} ORDER BY {order}, k) AS r FROM ({x}) QUALIFY r {limit}',
    'SELECT id, v, {rank}() OVER ({partition} ORDER BY {order}) AS r FROM ({x}) QUALIFY r {limit}',
    'FROM ({x}) QUALIFY v = max(v) OVER ({partition})',
    'SELECT k, max(v) AS most FROM ({x}) GROUP BY k ORDER BY most DESC, k LIMIT {n}',
)


def random_ranked_query(rng):
    """Top-N, extremes and DISTINCT aggregates over the table a. No result depends on a tie."""
    parts = dict(zip('fgh', rng.sample(RANKED_CALLS, 3)), n=rng.choice([1, 2, 5]), m=rng.choice([0, 2]))
    parts.update(
        x='SELECT id, k, v, epoch(ts)::BIGINT AS t FROM a',
        by=rng.choice(['k', 'k % 2', '(k > 0)::BIGINT']),
        order=rng.choice(['v', 'v DESC', 'v DESC NULLS FIRST', 'v % 3, v DESC']),
        partition=rng.choice(['', 'PARTITION BY k', 'PARTITION BY k % 2']),
        rank=rng.choice(['rank', 'dense_rank']),
        limit=rng.choice(['= 1', '= 2', '<= 3', '< 3', 'BETWEEN 2 AND 4']),
    )
    return rng.choice(RANKED_SHAPES).format(**parts)
