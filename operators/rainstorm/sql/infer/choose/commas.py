"""The rule for CSV values such as `2,4`, which are numbers with a decimal comma, or lists.

Where the file does not show which, the query decides. Such a column (`Table.lists`) stays text if the query only copies
it, or is invalid with a number. It is a number if the query casts it to one, or is invalid with text. Any other
query is refused.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping

from ...._dataclass import replace
from ....formats.data_types import parse_type
from ...duckdb.errors import BindError, SqlError
from ...plan import Table
from ...read.decimal_commas import COMMAS, COMMAS_IN_TEXT, COMMAS_OR_LISTS, comma_type
from ...read.wider_types import is_number
from ...uses.column_uses import Uses
from ...uses.query_index import index_of
from ..column_types import DECIMAL_COMMA, Candidate, TableTypes
from ..profiles import AMBIGUOUS, CAST_COMMA, COMMA, COMMA_IN_TEXT, Reading, having
from ..question import Question, StandIn, Verdict, planned_types
from ..running import Choice, RunningTable


def comma_columns(types: TableTypes, declared: Mapping[str, str]) -> tuple[list[str], list[str]]:
    """The columns that surely have decimal commas, and those that may have lists."""
    commas = []
    lists = []
    for name, kind in types.commas.items():
        if kind == COMMAS_IN_TEXT or (kind == COMMAS and name not in declared):
            commas.append(name)
        elif name not in declared:
            lists.append(name)
        elif kind in (COMMAS, COMMAS_OR_LISTS) and is_number(parse_type(declared[name])):
            commas.append(name)
    return commas, lists


def with_comma_numbers(sql: str, inputs: Mapping[str, Table]) -> Mapping[str, Table]:
    """The inputs with number types for the possible lists that the query computes with."""
    known = {column for table in inputs.values() for column in table.columns}
    changed = dict(inputs)
    for name, table in inputs.items():
        for column, kind in table.lists.items():
            if not Uses(index_of(sql), (column,)).is_only_copied(known):
                changed[name] = _read_as(changed[name], column, kind, has_commas=True)
    return changed


def lists_as_text(inputs: Mapping[str, Table], error: SqlError) -> Iterator[StandIn]:
    """The columns that the failed expression names are tried first. It may reach the others through an alias."""
    if not isinstance(error, BindError):
        return
    numbers = [(name, column) for name, table in inputs.items() for column in table.comma_numbers]
    for name, column in sorted(numbers, key=lambda number: number[1].lower() not in error.names):
        as_text = _read_as(inputs[name], column, 'string', has_commas=False)
        yield StandIn({**inputs, name: as_text}, lambda other: other.identity != error.identity)


def undecided_list(
    question: Question, verdict: Verdict, compiles: Callable[[Mapping[str, Table]], bool]
) -> SqlError | None:
    """The error for a query that gives one result with numbers, and another with lists. A decimal point decides."""
    inputs = verdict.inputs
    for name, types in zip((table.name for table in question.tables), verdict.types):
        for column in inputs[name].comma_numbers if COMMAS_OR_LISTS in types.commas.values() else ():
            is_open = types.commas[column] == COMMAS_OR_LISTS and column in planned_types(verdict.plan, name)
            if not is_open or Uses(index_of(question.sql), (column,)).is_cast_to_number:
                continue
            if compiles({**inputs, name: _read_as(inputs[name], column, 'string', has_commas=False)}):
                return SqlError(
                    f'{column} of {name} has values such as 2,4, which may be decimals or lists.\n'
                    "Say which, with csv(..., decimal := ',') or decimal := '.'."
                )
    return None


def _read_as(table: Table, column: str, kind: str, has_commas: bool) -> Table:
    spelling = table.spelling.copy()
    others = [name for name in spelling.get('commas', ()) if name != column]
    spelling['commas'] = [*others, column] if has_commas else others
    return replace(table, columns={**table.columns, column: kind}, spelling=spelling)


def comma_candidate(name: str, reading: Reading) -> Candidate:
    return Candidate(name, comma_type(reading.commas), DECIMAL_COMMA, commas=reading.commas)


def is_last_resort(candidate: Candidate) -> bool:
    """Whether it can be read as text too, so that no other type would help a query that does not accept it."""
    return candidate.commas not in ('', COMMAS)


def numbers_with_commas(table: RunningTable) -> Choice:
    """A column that has become text returns to numbers only if the query accepts that."""
    changes = [*_candidates(table, COMMA), *filter(table.query.accepts, _candidates(table, COMMA_IN_TEXT))]
    if not changes:
        return Choice()
    return Choice(changes, problem=f'the column {changes[0].column} has no decimal comma in the first rows')


def text_with_points(table: RunningTable) -> Choice:
    changes = _candidates(table, CAST_COMMA)
    problem = f'the text column {changes[0].column}, which the query casts to a number, has decimal commas'
    return Choice(changes, problem=problem)


def no_type(table: RunningTable) -> Choice:
    """Only the user knows what 1.200 means beside decimal commas."""
    _, profile = next(having(table.profiles, AMBIGUOUS))
    return Choice(refusal=SqlError(f'{table.spec.name}: {profile.values_of(AMBIGUOUS)[0].problem}'))


def _candidates(table: RunningTable, cause: str) -> list[Candidate]:
    return [comma_candidate(name, profile.readings_of(cause)[0]) for name, profile in having(table.profiles, cause)]
