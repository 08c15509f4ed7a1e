"""Keeps the inferred types of a query to those that it accepts, so that `"temp": "ERR"` cannot end `avg(temp)`.

A sample with numbers and "ERR" makes `temp` text. A *narrowing* is another type for such a *place*, a column or nested
member, at the cost of rejecting the values that do not fit. This module tries narrowings until the query compiles.

1. A query accepts a type if it compiles with it. That depends on no row, so a recovery decides as the first run did.
2. A place that the sample has made text or JSON gets a narrower type only if the query is invalid without that.
3. Only a followed query rejects rows for it. A bounded one fails, because its user can correct it and run it again.
4. DuckDB rounds JSON to compare it with 30. So numbers beside an object stay JSON only if the query accepts text too.
5. The queries that read its results must accept the type as well, unless they are invalid anyway.
6. Scalars beside objects are text instead of JSON if the query computes with them as text (`uses/column_uses.py`).
7. CSV numbers beside `+5` are numbers instead of text if the query orders them.
"""

from __future__ import annotations

from contextlib import suppress

from ..._dataclass import replace
from ...formats.data_types import format_type, parse_type
from ...graph.query import OPTIONS
from ...sql.api import (
    PATH_SEPARATOR,
    Narrowing,
    SqlError,
    TableUses,
    are_signed_numbers,
    default_alias,
    is_number,
    narrowings,
    needs_text,
    paths_to,
    sampled_values,
    sql_type,
    type_at,
    unknown_name,
    with_nulls,
    with_text_for_null,
    with_type_at,
)
from .declarations import guessed_columns
from .later_queries import LaterQueries
from .mixed_types import TextOrderError, check_order, check_sampled_type, is_united_with_text, prefers_text
from .result_form import TYPED

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from ...graph.query import Query
    from ...sql.api import Plan
    from .schema import Schema

    # The number of a table, and a narrower type for a place in it.
    Candidate = tuple[int, Narrowing]

# An invalid query is compiled with so many sets of narrower types at most.
_ATTEMPTS_MAX = 200


class SampleNarrowing:
    """Compiles a query over new samples, and leaves the types that it needs in `schemas` (2)."""

    def __init__(self, node: Query, schemas: Sequence[Schema], compile_plan: Callable[[], Plan | None]) -> None:
        self._node = node
        self._schemas = schemas
        self._sampled = [_copy_of(schema) for schema in schemas]
        self._compile_alone = compile_plan
        self._later: LaterQueries | None = None
        self._is_narrowed = False  # whether the schemas have a type other than text in place of a sampled one
        self._sampled_plan: Plan | None = None
        self._uses: list[TableUses] = []
        self._samples = [schema.sampled_lines for schema in schemas]
        self._is_followed = any(schema.followed for schema in schemas)

    def compile(self, later: LaterQueries) -> Plan | None:
        """Prefers types that the later queries accept too, and otherwise considers only this one. Raises SqlError."""
        self._uses = later.mixed_uses()
        if later.readers and self._candidates():  # (5)
            self._later = later
            with suppress(SqlError):  # the query that is at fault reports it, with its own position
                return self._compile_narrowed()
            self._later = None
            self._apply([])
        return self._compile_narrowed()

    def _compile_plan(self) -> Plan | None:
        plan = self._compile_alone()
        if plan is None:
            return None
        if not self._is_narrowed:
            self._sampled_plan = plan
        elif self._sampled_plan is not None and needs_text(self._node.text, self._sampled_plan, plan, ()):
            raise SqlError('the query combines a narrowed column with text')  # `temp <> 'ERR'` would fail on every row
        self._check_mixed_types(plan)
        if self._later is not None:
            self._later.check(plan)
        return plan

    def _check_mixed_types(self, plan: Plan) -> None:
        """Raises SqlError if the plan has fallen back to a type that changes the meaning of the query."""
        planned = {spec.name: spec.columns for spec in plan.inputs}
        for table, schema, sample, uses in zip(self._node.tables, self._sampled, self._samples, self._uses):
            guessed = guessed_columns(self._node, table, schema).intersection(schema.mixable)
            for name, kind in planned.get(table.name, {}).items():
                if name in guessed:
                    check_sampled_type(uses, name, (schema.columns or {})[name], kind, sample)
                    check_order(uses, schema, name, parse_type(kind))

    def _compile_narrowed(self) -> Plan | None:
        chosen: list[Candidate] = []
        try:
            plan = self._compile_plan()
        except SqlError as error:
            if isinstance(error, TextOrderError) and error.may_need_words:
                raise
            chosen, plan = self._search(error)
        if plan is not None and (numbers := self._numbers_in_json(plan, chosen)) is not None:
            chosen += numbers
            plan = self._compile_with(chosen)
        if plan is not None and (preferred := self._texts_in_json(plan) + self._signed_numbers()):
            are_all_valid = self._is_valid([*chosen, *preferred])
            for candidate in preferred:
                if are_all_valid or self._is_valid([*chosen, candidate]):
                    chosen.append(candidate)
            plan = self._compile_with(chosen)
        self._finish(plan, chosen)
        return plan

    def _finish(self, plan: Plan | None, chosen: list[Candidate]) -> None:
        """Drops the samples from the schemas, and warns of each chosen type that rejects rows."""
        for side, schema in enumerate(self._schemas):
            # Without a plan, the choice waits for the columns of another table.
            schema.narrowings = self._narrowings(side) if plan is None else []
            schema.sampled_lines = ''
            if schema.plain and not schema.is_csv and self._node.result_readers:
                schema.output_formats = self._node.result_readers.formats()
                if plan is not None:
                    plan.warnings += self._quote_warnings(side, plan)
        if plan is not None:
            plan.warnings += [self._warning(side, narrowing) for side, narrowing in chosen if narrowing.misfit]

    def _quote_warnings(self, side: int, plan: Plan) -> list[str]:
        """Warns of strings that a typed output gets as JSON. After the sample, an object would have left them text."""
        table = self._node.tables[side]
        schema = self._schemas[side]
        written_types: list[str] = []
        for output_format, output in zip(schema.output_formats, plan.each_output()):
            if output_format == TYPED:
                written_types += output.columns.values()
        if not any('json' in kind for kind in written_types):
            return []
        warnings = []
        for name in sorted(guessed_columns(self._node, table, schema).intersection(plan.used[table.name])):
            column_type = parse_type((schema.columns or {})[name])
            for path in paths_to(column_type, 'json', (name,)):
                has_strings = schema.word_counts.get(PATH_SEPARATOR.join(path))
                if has_strings and not self._uses[side].of(column_type, path).as_json:
                    warnings.append(
                        f'{".".join(path)} of {default_alias(table.name)} has strings beside objects or arrays, so it '
                        'is read as JSON, in which strings keep their quotes. To choose between JSON and VARCHAR, '
                        f'declare the type with {OPTIONS["types"]}'
                    )
        return warnings

    def _narrowings(self, side: int) -> list[Narrowing]:
        """The narrowings of a table. They are found on first use, because that is slow and seldom needed."""
        table = self._node.tables[side]
        schema = self._sampled[side]
        if schema.sampled_lines and schema.is_inferred:
            guessed = guessed_columns(self._node, table, schema).difference(schema.wider)
            guessed &= {table.time, *self._uses[side].query.computed_among(schema.columns or ())}
            columns = {name: kind for name, kind in (schema.columns or {}).items() if name in guessed}
            found = narrowings(schema.sampled_lines, columns, schema.is_csv, schema.spelling(table.spelling))
            schema.narrowings = [narrowing for narrowing in found if self._is_followed or not narrowing.misfit]  # (3)
            schema.sampled_lines = ''
        return schema.narrowings

    def _candidates(self) -> list[Candidate]:
        candidates = []
        for side in range(len(self._schemas)):
            candidates += [(side, narrowing) for narrowing in self._narrowings(side)]
        return candidates

    def _search(self, first_error: SqlError) -> tuple[list[Candidate], Plan | None]:
        """Finds the fewest candidates that make the query valid, breadth first.

        A set of them is extended only if it has made progress: it has led to a new error, or exposed nested members.
        """
        reported = first_error
        candidates = self._candidates()
        errors = {str(first_error)}
        promising: list[list[Candidate]] = [[]]
        attempts = 0
        while promising and attempts < _ATTEMPTS_MAX:
            earlier = promising.pop(0)
            for candidate in candidates:
                chosen = [*earlier, candidate]
                if not self._apply(chosen):
                    continue
                attempts += 1
                try:
                    return chosen, self._compile_plan()
                except SqlError as error:
                    if unknown_name(error) and not unknown_name(reported):  # no type would fix that
                        reported = error
                    if str(error) not in errors or _opens_members(candidate, candidates):
                        errors.add(str(error))
                        promising.append(chosen)
        raise reported

    def _numbers_in_json(self, plan: Plan, chosen: list[Candidate]) -> list[Candidate] | None:
        """The candidates that turn JSON into numbers (4). None if none was tried, so that `plan` still stands."""
        reads_json = any('json' in kind for table in plan.inputs for kind in table.columns.values())
        if not (reads_json and self._is_followed):
            return None
        suspects = []
        for side, narrowing in self._candidates():
            column_type = parse_type((self._schemas[side].columns or {})[narrowing.column])
            if type_at(column_type, narrowing.place) == ('json',) and is_number(parse_type(narrowing.kind)):
                suspects.append((side, narrowing))
        found: list[Candidate] = []
        for side, narrowing in suspects:
            accepts_text = self._is_valid([*chosen, *found, (side, narrowing._replace(kind='string'))])
            if not accepts_text and self._is_valid([*chosen, *found, (side, narrowing)]):
                found.append((side, narrowing))
        return found if suspects else None

    def _texts_in_json(self, plan: Plan) -> list[Candidate]:
        """The candidates that make text of what the plan reads as JSON, although the query uses it as text (6)."""
        planned = {spec.name: spec.columns for spec in plan.inputs}
        found = []
        for side, table in enumerate(self._node.tables):
            used_as_text = set()
            for name, kind in planned.get(table.name, {}).items():
                if name not in self._schemas[side].plain:
                    continue
                column_type = parse_type(kind)
                for path in paths_to(column_type, 'json', (name,)):
                    is_united = is_united_with_text(self._uses[side], column_type, path, plan)
                    if is_united or prefers_text(self._uses[side], column_type, path, self._samples[side]):
                        used_as_text.add(path)
            if not used_as_text:
                continue
            for narrowing in self._narrowings(side):
                if narrowing.kind == 'string' and narrowing.path in used_as_text:
                    found.append((side, narrowing))
        return found

    def _signed_numbers(self) -> list[Candidate]:
        """The candidates that make numbers of ordered CSV columns with plus signs (7)."""
        found = []
        for side, schema in enumerate(self._schemas):
            for name in schema.doubts if schema.is_csv and '"+' in self._samples[side] else ():
                values = sampled_values(self._samples[side], ('string',), (name,))
                if are_signed_numbers(values) and self._uses[side].order_of(('string',), (name,)).is_ordered:
                    lossless = [narrowing for narrowing in self._narrowings(side) if not narrowing.misfit]
                    found += [(side, narrowing) for narrowing in lossless if narrowing.column == name]
        return found

    def _is_valid(self, chosen: list[Candidate]) -> bool:
        try:
            self._compile_with(chosen)
        except SqlError:
            return False
        return True

    def _compile_with(self, chosen: list[Candidate]) -> Plan | None:
        self._apply(chosen)
        return self._compile_plan()

    def _apply(self, chosen: list[Candidate]) -> bool:
        """Gives the schemas their sampled types, and then these. False if the candidates do not go together."""
        for schema, sampled in zip(self._schemas, self._sampled):
            vars(schema).update(vars(_copy_of(sampled)))
        self._is_narrowed = any(narrowing.kind != 'string' for _, narrowing in chosen)
        for side, (column, place, kind, _) in chosen:
            schema = self._schemas[side]
            column_type = with_nulls(parse_type((schema.columns or {})[column]), column, schema.empty)
            if type_at(column_type, place) not in (('string',), ('json',)):
                return False
            schema.widen({column: format_type(with_type_at(column_type, place, parse_type(kind)))})
        return True

    def _warning(self, side: int, narrowing: Narrowing) -> str:
        name = '.'.join(narrowing.path)
        kind = sql_type(format_type(with_text_for_null(parse_type(narrowing.kind))))
        return (
            f'{name} of {default_alias(self._node.tables[side].name)} is read as {kind}, because the query cannot use '
            f'values such as {narrowing.misfit}; their rows become dead letters. To confirm that, declare the type '
            f'with {OPTIONS["types"]}'
        )


def _copy_of(schema: Schema) -> Schema:
    """Compiling may add the column `filename`."""
    return replace(schema, columns=None if schema.columns is None else dict(schema.columns))


def _opens_members(candidate: Candidate, candidates: Sequence[Candidate]) -> bool:
    """Whether it makes a struct or list whose members have candidates of their own."""
    side, outer = candidate
    for other_side, inner in candidates:
        is_below = len(inner.place) > len(outer.place) and inner.place[: len(outer.place)] == outer.place
        if is_below and (other_side, inner.column) == (side, outer.column):
            return True
    return False
