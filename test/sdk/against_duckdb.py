"""Every built-in aggregation in every kind of window, against DuckDB: `against_duckdb.py EXECUTABLE [SEED]`.

The job runs with 1 and 4 tasks, and kills its engine twice in each run. The data spans both daylight saving changes.
"""

import json
import random
import subprocess
import sys
import tempfile
from datetime import datetime, timedelta, timezone
from pathlib import Path

import duckdb

RECORDS = 12_000
LOCAL = "epoch(timezone('Europe/Berlin', date_trunc('{}', timezone('Europe/Berlin', to_timestamp(t)))))"
FROM_SIX = """epoch(timezone('Europe/Berlin',
    date_trunc('day', timezone('Europe/Berlin', to_timestamp(t)) - interval 6 hour) + interval 6 hour))"""
SESSIONS = """(select *, min(t) over (partition by k, session) w from (
    select *, sum(is_new) over (partition by k order by t) session from (
        select *, coalesce(t - lag(t) over (partition by k order by t) >= 21600, true)::int is_new from data)))"""
# The options of each window, and the rows with the start `w` of their windows.
WINDOWS = {
    'total': ('', '(select *, 0 w from data)'),
    'tumbling': ("every='3d'", '(select *, t // 259200 * 259200 w from data)'),
    'sliding': ("every='2d', last='6d'", '(select data.*, (t // 172800 - n) * 172800 w from data, range(3) r(n))'),
    'session': ("gap='6h'", SESSIONS),
    'count': ('size=70', '(select *, (row_number() over (partition by k order by t) - 1) // 70 w from data)'),
    'early': ("every='3d', emit='1d'", '(select *, t // 259200 * 259200 w from data)'),
    'shifted': ("every='3d', offset='-5h'", '(select *, (t + 18000) // 259200 * 259200 - 18000 w from data)'),
    'shifts': ("every='1d', offset='6h', zone='Europe/Berlin'", f'(select *, {FROM_SIX} w from data)'),
    **{
        unit: (f"every='{every}', zone='Europe/Berlin'", f'(select *, {LOCAL.format(unit)} w from data)')
        for unit, every in (('day', '1d'), ('week', '1w'), ('month', '1mo'), ('year', '1y'))
    },
}
EXACT = {
    'n': ('count()', 'count(*)'),
    'large': ("count(where=lambda r: r.u > '5')", "count(*) filter (u::text > '5')"),
    'sum': ("sum('p')", 'coalesce(sum(p), 0)::double'),
    'min': ("min('p')", 'min(p)::double'),
    'max': ("max('p')", 'max(p)::double'),
    'distinct': ("distinct('u')", 'count(distinct u)'),
    'first': ("first('t')", 'min(t)'),
    'last': ("last('u')", 'arg_max(u, t)'),
    'all': ("collect('u')", 'list(u order by t)'),
    'earliest': ("min('stamp')", 'arg_min(stamp, stamp::timestamptz)'),
    'latest': ("max('stamp')", 'arg_max(stamp, stamp::timestamptz)'),
    'versions': ("distinct('version')", 'count(distinct version)'),
    'top': ("top(3, by='u')", 'list(t order by u desc, t)[:3]'),
}
# These also have their relative tolerance.
CLOSE = {
    'mean': ("mean('p')", 'avg(p)', 1e-12),
    'about': ("approx_distinct('t')", 'count(distinct t)', 0.03),
    'median': ("approx_quantile('p', 0.5)", 'quantile_disc(p, 0.5)::double', 0.010001),
}
FIELDS = '{' + ', '.join(f'{name!r}: agg.{found[0]}' for name, found in {**EXACT, **CLOSE}.items()) + '}'
JOB = f"""import os, rainstorm
from rainstorm import agg

rows = rainstorm.csv('in.csv')

@rows.filter
def kills_engine(row):
    if row.kill and not os.path.exists(row.kill):
        open(row.kill, 'w').close()
        os.kill(os.getppid(), 9)
    return True

rows.timed('t', late='1d')
fields = {FIELDS}
"""
JOB += ''.join(
    f"rows.branch().aggregate(fields, key='k', name='{n}', {w[0]}).to('{n}.jsonl')\n" for n, w in WINDOWS.items()
)
JOB += 'rainstorm.run()\n'


def data(seed):
    dice, rows, time = random.Random(seed), [], 1_770_000_000
    for n in range(RECORDS):
        time += dice.randrange(1, 5000)
        price = '' if dice.random() < 0.05 else f'{dice.randrange(-500, 100_000) / 100:.2f}'
        kill = f'killed-{n}' if n in (RECORDS // 3, RECORDS * 5 // 6) else ''
        zone = timezone(timedelta(hours=dice.randrange(-11, 12)))
        stamp = datetime.fromtimestamp(time + dice.choice((0, 0.5)), zone).isoformat(dice.choice('T '))
        fields = time, dice.choice('abcde'), dice.randrange(99), price, kill, stamp, f'1.{dice.randrange(31)}'
        rows.append((time + dice.randrange(80_000), ','.join(map(str, fields)) + '\n'))
    return 't,k,u,p,kill,stamp,version\n' + ''.join(line for _, line in sorted(rows))


def load(path):
    types = {'t': 'bigint', 'k': 'text', 'u': 'bigint', 'p': 'decimal(12,2)'}
    types.update(dict.fromkeys(('kill', 'stamp', 'version'), 'text'))
    duckdb.sql(f"create or replace table data as from read_csv('{path}', columns={types}, header=true)")


def compare(name, found):
    _, rows = WINDOWS[name]
    columns = ', '.join(found[1] for found in {**EXACT, **CLOSE}.values())
    expected = duckdb.sql(f'select k, w, {columns} from {rows} group by k, w order by k, min(t), w').fetchall()
    found = sorted(
        (one for one in found if one.get('final', True)), key=lambda one: (one['k'], one['first'], one.get('start'))
    )
    assert len(found) == len(expected) > 0, (name, len(found), len(expected))
    for one, (key, start, *values) in zip(found, expected):
        one['top'] = [int(record['t']) for record in one['top']]
        assert [one['k'], *(one[field] for field in EXACT)] == [key, *values[: len(EXACT)]], (name, one, values)
        assert 'start' not in one or datetime.fromisoformat(one['start'].replace('Z', '+00:00')).timestamp() == start
        for (field, (_, _, error)), value in zip(CLOSE.items(), values[len(EXACT) :]):
            assert one[field] == value or abs(one[field] - value) <= error * abs(value), (
                name,
                field,
                one[field],
                value,
            )
    return len(found)


def main(executable, seed='1'):
    for tasks in '1', '4':
        with tempfile.TemporaryDirectory() as name:
            folder = Path(name)
            (folder / 'in.csv').write_text(data(int(seed)))
            (folder / 'job.py').write_text(JOB)
            command = [Path(executable).resolve(), 'run', 'job.py', '--tasks', tasks, '--quiet']
            codes = [subprocess.run(command, cwd=folder).returncode]
            while codes[-1] == -9:
                codes.append(subprocess.run(command, cwd=folder).returncode)
            assert codes[0] == -9 and codes[-1] == 0, codes
            load(folder / 'in.csv')
            results = 0
            for window in WINDOWS:
                lines = (folder / f'{window}.jsonl').read_text().splitlines()
                results += compare(window, map(json.loads, lines))
            print(f'{tasks} tasks, {len(codes) - 1} kills: {results:,} results of {len(WINDOWS)} windows equal DuckDB')


if __name__ == '__main__':
    main(*sys.argv[1:])
