"""Carries out one run of an SQL case. ../cases/case-file.ts parses the cases, and describes a run."""

import ast
import csv
import io
import json
import traceback
from contextlib import redirect_stderr

from query_task import Task, with_rebuilds
from rainstorm import _warnings
from rainstorm._decimals import detected
from rainstorm._errors import UnsupportedError
from rainstorm.graph.nodes import GraphError


class CaseTask(Task):
    """Its input rows are lines of text."""

    def __init__(self, run, wider):
        self.wider = wider
        self.is_followed = run['source'] != 'bounded'
        self.can_rebuild = run['source'] != 'pipe'
        if run['csv']:
            self.layout = csv_layout(run['csv'], run['sample'])
        super().__init__(run['query'], run['sample'] or None, run['types'])

    def text_of(self, rows):
        return ''.join(f'{row}\n' for row in rows).encode()

    def parse(self, line):
        return json.loads(line, parse_float=number_of)


def number_of(text):
    """After a column has widened, a retraction spells the earlier 7 as 7.0."""
    number = float(text)
    return int(number) if number.is_integer() and abs(number) <= 2**53 else number


def csv_layout(header, sample):
    """What the engine would detect."""
    delimiter = ';' if ';' in header else ','
    rows = csv.reader(sample, delimiter=delimiter)
    columns = [list(filter(None, column)) for column in zip(*rows)]
    decimals = detected(columns, delimiter)
    return {'format': 'csv', 'delimiter': delimiter, 'names': header.split(delimiter), 'decimals': decimals}


def attempt(run, wider):
    task = CaseTask(run, wider)
    if run['sample']:
        task.send(run['sample'])
    for step in run['steps']:
        if step['kind'] == 'restart':
            task.restart()
        else:
            task.send(step['rows'])
    return task if task.is_followed else task.end()


def outcome_of(run):
    _warnings._reported.clear()
    try:
        with redirect_stderr(io.StringIO()):
            task = attempt(run, ()) if run['source'] == 'pipe' else with_rebuilds(lambda wider: attempt(run, wider))
        assert not -task.rows, f'rows were retracted that had not been emitted: {-task.rows}'
    except (UnsupportedError, GraphError) as error:
        return {'kind': 'error', 'message': str(error)}
    except Exception:
        return {'kind': 'crash', 'message': traceback.format_exc()}
    rows = [json.dumps(ast.literal_eval(row)) for row in task.rows.elements()]
    return {'kind': 'rows', 'rows': rows, 'rejected': task.failed}
