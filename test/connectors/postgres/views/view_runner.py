"""Runs translated views through the incremental compiler, for `comparer.ts`. Requests and answers are JSON Lines."""

import json
import sys
import traceback
from collections import Counter, deque
from contextlib import closing
from functools import partial

from rainstorm.runtime.query.followed_views import rows_of_changes
from rainstorm.sql.api import CHANGES, JSON_LINES, Meaning, SqlError, Table, View, compile_query, verdict_on
from runner import speedups

VIEW = 'followed'
running = {}


def table_of(spec, is_changing):
    types, key = spec['types'], tuple(spec.get('key', ())) if is_changing else ()
    meanings = {name: Meaning.from_json(fields).of_column(types[name]) for name, fields in spec['meanings'].items()}
    return Table(types, followed=True, key=key, changing=is_changing, meanings=meanings)


def compiled(request, is_changing):
    tables = {name: table_of(spec, is_changing) for name, spec in request['tables'].items()}
    tables[VIEW] = table_of(request['result'], False)
    # The job's own zone must not matter.
    script = f'CREATE FOLLOWED VIEW {VIEW} AS {request["sql"]};\nFROM {VIEW}'
    return verdict_on(script, tables, partial(compile_query, script, time_zone='Asia/Tokyo')).accepted_plan()


def encoded(lines):
    return ''.join(f'{line}\n' for line in lines).encode()


def apply_results(view, rows):
    view.flush()
    for lines in view.results('changes'):
        old_rows, new_rows = rows_of_changes(lines.data)
        rows.update(new_rows)
        rows.subtract(old_rows)
    view.checkpoint()
    assert min(rows.values(), default=0) >= 0, 'a row was deleted that had not been inserted'
    return [row.decode() for row in rows.elements()]


def start(request):
    if running:
        running.pop('view').close()
        running.clear()
    plan = compiled(request, True)
    running.update(view=View(plan), plan=plan, rows=Counter())
    return {'key': plan.key, 'isWhole': plan.is_whole, 'warnings': plan.warnings}


def change(request):
    view = running['view']
    for table, lines in request['changes'].items():
        if lines and any(spec.name == table for spec in running['plan'].inputs):
            for _, problem in view.absorb(table, encoded(lines), CHANGES).rejected:
                raise SqlError(problem)
    if running['plan'].has_clock:
        view.tick(int(request['now']))
    return {'rows': apply_results(view, running['rows'])}


def absorb_cases(view, plan, cases):
    """Gives the errors of the cases whose rows are rejected, by id."""
    owners = [number for number, lines in cases for _ in lines]
    data = encoded(line for _, lines in cases for line in lines)
    rejected = view.absorb(plan.inputs[0].name, data, JSON_LINES).rejected
    return {owners[position]: problem for position, problem in rejected}


def evaluate(request):
    """Each case is an id with its rows. Gives the rows of those that succeed, and the errors of the others."""
    plan, rows, errors = compiled(request, False), [], {}
    pending = deque(filter(None, request['batches']))
    while pending:
        # No two cases share a group, so a view can take further batches until one fails.
        with closing(View(plan)) as view:
            while pending:
                cases = pending.popleft()
                try:
                    errors.update(absorb_cases(view, plan, cases))
                    if plan.has_clock:
                        view.tick(request['now'])
                    rows.extend(apply_results(view, Counter()))
                except SqlError as error:
                    if len(cases) == 1:
                        errors[cases[0][0]] = str(error)
                    else:
                        pending.extend([case] for case in cases)
                    break
    return {'rows': rows, 'errors': errors, 'isWhole': plan.is_whole, 'warnings': plan.warnings}


speedups.install()
for line in sys.stdin:
    asked = json.loads(line)
    try:
        answer = {'start': start, 'change': change, 'evaluate': evaluate}[asked['action']](asked)
    except SqlError as failure:
        answer = {'error': str(failure)}
    except Exception:  # the caller reports it, and continues with the next view
        answer = {'error': f'crash: {traceback.format_exc()}'}
    print(json.dumps(answer), flush=True)
