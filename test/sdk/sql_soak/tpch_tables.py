"""The TPC-H tables, and transactions that change them. DuckDB and PostgreSQL run the same statements."""

_TYPES = {
    'bigint': 'key linenumber size availqty shippriority',
    'decimal(15,2)': 'quantity price discount tax acctbal supplycost',
    'date': 'date',
}
KEYS = {
    'region': 'r_regionkey',
    'nation': 'n_nationkey',
    'supplier': 's_suppkey',
    'customer': 'c_custkey',
    'part': 'p_partkey',
    'partsupp': 'ps_partkey, ps_suppkey',
    'orders': 'o_orderkey',
    'lineitem': 'l_orderkey, l_linenumber',
}
SMALL_TABLES = ('nation', 'region', 'supplier')
# Several of these produce the rare values that the queries select, so that a small scale has results too.
UPDATES = {
    'region': ["r_comment = r_comment || '.'"],
    'nation': ['n_regionkey = (n_regionkey + 1) % 5'],
    'supplier': [
        's_nationkey = CASE s_suppkey % 5 WHEN 0 THEN 3 WHEN 1 THEN 6 WHEN 2 THEN 7 WHEN 3 THEN 20 ELSE 2 END',
        "s_acctbal = s_acctbal + 17.25, s_comment = 'Customer has Complaints'",
    ],
    'customer': [
        "c_mktsegment = 'BUILDING', c_acctbal = c_acctbal + 900.01, c_nationkey = 6 + c_custkey % 2",
        "c_phone = '13' || substring(c_phone, 3)",
    ],
    'part': [
        "p_brand = 'Brand#23', p_container = 'MED BOX', p_size = 3, p_name = 'forest green'",
        "p_size = 15, p_type = CASE p_partkey % 2 WHEN 0 THEN 'PROMO PLATED BRASS' ELSE 'ECONOMY ANODIZED STEEL' END",
    ],
    'partsupp': ['ps_supplycost = ps_supplycost + 100.5, ps_availqty = ps_availqty + 7'],
    'orders': [
        "o_orderdate = o_orderdate + 45, o_orderstatus = 'F'",
        "o_custkey = o_custkey + 1, o_orderpriority = '1-URGENT'",
    ],
    'lineitem': [
        'l_quantity = l_quantity + 60, l_extendedprice = l_extendedprice + 0.37',
        "l_discount = 0.06, l_shipdate = l_shipdate - 200, l_returnflag = 'R'",
        "l_shipmode = 'AIR', l_shipinstruct = 'DELIVER IN PERSON', l_quantity = 11",
        'l_linenumber = l_linenumber + 1000',  # a new primary key
    ],
}


def with_hints(query, tables):
    """The query with hints by which tasks copy its small tables, and divide the others."""
    hinted = {'BROADCAST': [], 'PARTITION': []}
    for table in tables:
        hinted['BROADCAST' if table in SMALL_TABLES else 'PARTITION'].append(table)
    return ''.join(f'/*+ {hint}({", ".join(names)}) */ ' for hint, names in hinted.items() if names) + query


def create_statement(data, table):
    """The last part of a column's name tells its type."""
    with open(data / f'{table}.csv') as file:
        names = file.readline().strip().split(',')
    kinds = [
        next((kind for kind, ends in _TYPES.items() if name.endswith(tuple(ends.split()))), 'text') for name in names
    ]
    return f'CREATE TABLE {table} ({", ".join(f"{name} {kind}" for name, kind in zip(names, kinds))})'


def transactions(tables, rng):
    """Random lists of statements. Deleted rows wait in `TABLE_deleted`, from where they are inserted again."""
    found = []
    for table in tables:
        key = KEYS[table].split(',')[0]

        def some(every, key=key):
            return f'WHERE ({key} * {rng.randrange(1, 97)} + {rng.randrange(97)}) % 97 < {97 // every}'

        every = 32 if table in ('lineitem', 'orders') else 8
        found += [[f'UPDATE {table} SET {change} {some(every)}'] for change in UPDATES[table]]
        gone, back = some(every), some(2)
        found.append([f'INSERT INTO {table}_deleted SELECT * FROM {table} {gone}', f'DELETE FROM {table} {gone}'])
        found.append(
            [f'INSERT INTO {table} SELECT * FROM {table}_deleted {back}', f'DELETE FROM {table}_deleted {back}']
        )
    rng.shuffle(found)
    return found
