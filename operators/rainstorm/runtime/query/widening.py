"""Gives a running query wider types: by converting its state, or by asking the engine to rebuild it.

If `price` was guessed to be an integer and a batch has 2.5, the query is compiled again with a double. That gives a new
*binding*: a plan with the schemas of its tables. If the stored rows cannot be cast for it, `NarrowTypesError` asks the
engine to read all input again. Where that is impossible too, the job fails with the error's advice.

1. State is converted by itself only if the results are then those that the wider types would have given from the start.
2. Where the engine cannot rebuild, a decimal may stand in for a double, because it often keeps the form of the state.
3. A type that the user declares later leaves the results that were sent as they are, and the user is warned.
4. State becomes text only if each of its values was written as that text.
"""

from __future__ import annotations

from ..._dataclass import replace
from ..._errors import NarrowTypesError, UnsupportedError
from ..._warnings import warn
from ...graph.graph import reachable
from ...graph.query import OPTIONS, Query
from ...sql.api import (
    ALL_PLACES,
    CODES,
    COMMA_KINDS,
    COMMAS,
    COMMAS_IN_TEXT,
    FEW_NUMBERS,
    FEWER_PLACES,
    LABELS_REQUEST,
    NUMBERS,
    PATH_SEPARATOR,
    REQUEST,
    NarrowTypes,
    Plan,
    SqlError,
    can_convert,
    default_alias,
    is_version,
    misfit_value,
    needed_spellings,
    sql_type,
)
from .binding import Binding
from .later_queries import LaterQueries
from .mixed_types import TextOrderError, check_wider_types
from .planning import compile_final
from .schema import type_with

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from ..context import Context
    from .state import ViewState

_DECIMAL = 'decimal(38,9)'
_INTEGERS = ('int8', 'int16', 'int32', 'int64', 'uint64', 'integer')
_TO_REDO = 'if the input is still there, get every row as it was written with --restart'


def _is_exact_number(kind: str) -> bool:
    return kind in _INTEGERS or kind.startswith('decimal')


class Widening:
    """`has_upserts` says that a sink keeps the results by their key."""

    def __init__(self, context: Context, node: Query, state: ViewState, has_upserts: bool) -> None:
        self._context = context
        self._node = node
        self._state = state
        self._has_upserts = has_upserts

    def apply_declared(self) -> None:
        """Call this if the job has been resumed with other declared types (3)."""
        binding = self._state.binding
        assert binding.plan is not None
        wider = binding.with_plan(compile_final(self._node, binding.schemas, binding.plan))
        plan = wider.plan
        assert plan is not None
        if [table.columns for table in plan.inputs] == [table.columns for table in binding.plan.inputs]:
            return
        sent = self._sent_results(plan)
        if not (self._is_convertible(wider, only_numbers=False) and self._state.convert(wider)):
            raise UnsupportedError(
                f'the state of the query cannot be converted to the types in {OPTIONS["types"]}; '
                'declare the types that it had, or start over with --restart'
            )
        if sent:
            warn(f'declared types {wider.generation}', f'the query continues with the new types and keeps {sent}')

    def _sent_results(self, declared: Plan) -> str:
        """Describes the results that other types would leave as they are, if there may be any (3)."""
        plan = self._state.binding.plan
        assert plan is not None
        changed: dict[str, tuple[str, str]] = {}
        for before, after in zip(plan.inputs, declared.inputs):
            for name, old_type in before.columns.items():
                new_type = after.columns.get(name, old_type)
                if new_type != old_type:
                    changed[name] = old_type, new_type
        if not changed or 'has flushed' not in self._state.task.data:
            return ''
        becomes_text = any(new == 'string' for _, new in changed.values())
        example = ' (which may have lost the original spelling, such as a trailing zero)' if becomes_text else ''
        sent = f'the results that were already sent, with {", ".join(changed)} in the earlier type{example}'
        # Starting over gains nothing for exact numbers, and a lookup would join old rows with today's table.
        is_exact = all(_is_exact_number(old) and _is_exact_number(new) for old, new in changed.values())
        has_lookup = any(operator.name == 'lookup join' for operator in plan.operators)
        return sent if is_exact or has_lookup else f'{sent}; {_TO_REDO}'

    def widen(self, side: int, found: NarrowTypes) -> None:
        """Converts the state, so that the batch can be tried again. Raises NarrowTypesError if that is impossible."""
        if FEW_NUMBERS in found.columns.values():  # the state is in alphabetical order
            raise self._failure(side, found, f'declare its type with {OPTIONS["types"]}', found.columns)
        if any(kind.startswith(REQUEST) for kind in found.columns.values()):
            self._widen_meanings(side, found)
            return
        try:
            wider = self._binding(side, found.columns, found.problem)
        except SqlError as error:
            raise self._failure(side, found, self._advice_without_type(side, found, error), {}) from None
        if self._keeps_results(wider) and self._is_convertible(wider, only_numbers=True) and self._state.convert(wider):
            if COMMAS_IN_TEXT in found.columns.values():
                warn(found.problem, f"{found.problem}; to keep them as written, use csv(..., decimal := '.')")
            return
        columns = found.columns
        decimals = {name: _DECIMAL if kind == 'double' else kind for name, kind in columns.items()}
        if decimals != columns and (other := self._as_decimals(side, decimals)):
            if not self._context.can_rebuild and self._state.convert(other):  # (2)
                return
            if self._is_followed:  # advise the types with which the job can resume
                columns = decimals
        raise self._failure(side, found, self._advice(side, columns, found.problem), found.columns)

    def _widen_meanings(self, side: int, found: NarrowTypes) -> None:
        """Handles a PostgreSQL enum with a new label, or a numeric with too many digits before the point.

        A numeric first tries fewer decimal places. Failing that, it uses the digits that were reserved for sums.
        """
        name, kind = next(iter(found.columns.items()))
        if kind.startswith(LABELS_REQUEST):
            raise self._failure(side, found, 'start over with --restart', found.columns)
        plan = self._state.binding.plan
        view = self._state.view
        attempts = [found.columns]
        if kind == FEWER_PLACES:
            attempts.append(dict.fromkeys(found.columns, ALL_PLACES))
        for columns in attempts:
            wider = self._binding(side, columns)
            assert plan is not None and wider.plan is not None
            is_possible = self._is_alone(wider) and self._keeps_keys(plan, wider.plan) and not view.has_parts
            if is_possible and view.can_compute_as(wider.plan):
                if self._state.convert(wider):
                    return
            elif self._context.can_rebuild or self._has_upserts:
                break  # a rebuild leaves more digits
        cast = f'{name}::{sql_type(kind.removeprefix(REQUEST))}'
        advice = f'cast the column in the query, as in {cast}, and start over with --restart'
        raise self._failure(side, found, advice, found.columns)

    def _advice(self, side: int, columns: Mapping[str, str], problem: str = '') -> str:
        """Recommends resuming only if `apply_declared` would accept these types."""
        declared = self._binding(side, columns, problem)
        assert declared.plan is not None
        commas = [name for name, kind in columns.items() if kind in COMMA_KINDS]
        for table in declared.plan.inputs:
            if any(name in table.spelling.get('commas', ()) for name in commas):
                return "read the file with csv(..., decimal := ',') or decimal := '.', and start over with --restart"
        declaration = self._declaration(side, {**columns, **dict.fromkeys(commas, 'string')})
        if self._is_convertible(declared, only_numbers=False) and self._state.view.can_become(declared.plan):
            sent = self._sent_results(declared.plan)
            return f'resume with {declaration}' + (f' to keep {sent}' if sent else '')
        return f'the state cannot be converted, so start over with {declaration} and --restart'

    def _as_decimals(self, side: int, columns: Mapping[str, str]) -> Binding | None:
        try:
            wider = self._binding(side, columns)
        except SqlError:
            return None  # the query needs a double
        return wider if self._is_convertible(wider, only_numbers=True) else None

    @property
    def _is_followed(self) -> bool:
        return any(schema.followed for schema in self._state.binding.schemas)

    def _binding(self, side: int, columns: Mapping[str, str], problem: str = '') -> Binding:
        """Compiles the query with these types for the table with the number `side`. Raises SqlError."""
        binding = self._state.binding
        uses = LaterQueries.running(self._context, self._node).mixed_uses()
        check_wider_types(uses[side], binding.schemas[side], columns, self._context.can_rebuild, problem)
        schemas = [replace(schema) for schema in binding.schemas]
        schemas[side].widen(columns)
        try:
            plan = compile_final(self._node, schemas, binding.plan)
        except SqlError as error:
            if all(kind in COMMA_KINDS and kind != COMMAS for kind in columns.values()):
                raise UnsupportedError(str(error)) from None  # no other type would help
            raise
        return replace(binding, schemas=schemas).with_plan(plan)

    def _keeps_results(self, wider: Binding) -> bool:
        """A bounded query that has written 10 is rebuilt if it would now write 10.0 (1)."""
        has_results = 'has flushed' in self._state.task.data
        prefers_rebuild = self._context.can_rebuild and has_results and not self._is_followed
        return not (prefers_rebuild and self._changes_columns(wider))

    def _changes_columns(self, wider: Binding) -> bool:
        plan = self._state.binding.plan
        assert plan is not None and wider.plan is not None
        return plan.columns != wider.plan.columns

    def _is_convertible(self, wider: Binding, only_numbers: bool) -> bool:
        plan = self._state.binding.plan
        assert plan is not None and wider.plan is not None
        sides = {table.name: side for side, table in enumerate(self._node.tables)}
        needed = needed_spellings(plan, wider.plan)
        is_spelled = all(name in self._state.as_written(sides[table], table) for table, name in needed)  # (4)
        is_possible = is_spelled and self._is_alone(wider) and self._keeps_keys(plan, wider.plan)
        return is_possible and can_convert(self._node.text, plan, wider.plan, only_numbers)

    def _is_alone(self, wider: Binding) -> bool:
        """Whether nothing else relies on the old types, as other tasks of this query or a later query may."""
        graph = self._context.graph
        later = reachable([self._node], lambda node: [consumer for consumer, _ in graph.consumers[node]])
        has_reader = any(isinstance(node, Query) and node is not self._node for node in later)
        return self._state.role is None and not (has_reader and self._changes_columns(wider))

    def _keeps_keys(self, old: Plan, new: Plan) -> bool:
        """Whether new results still replace the rows that the sinks hold.

        A row with the key 7 is not replaced by one with '7', nor in a topic by one with 7.0.
        """
        new_key_types = []
        for before, after in zip(old.each_output(), new.each_output()):
            for name in before.key or ():
                if before.columns[name] != after.columns.get(name) and not before.append_only:
                    new_key_types.append(after.columns.get(name, ''))
        if not new_key_types or not self._has_upserts:
            return True
        sink_terms = self._context.transactions.values()
        has_topic = any(terms.get('isMaintained') and not terms['isTable'] for terms in sink_terms)
        return not has_topic and all(_is_exact_number(kind) or kind == 'double' for kind in new_key_types)

    def _types(self, side: int, binding: Binding | None = None) -> dict[str, str]:
        plan = (binding or self._state.binding).plan
        assert plan is not None
        return next(table.columns for table in plan.inputs if table.name == self._node.tables[side].name)

    def _declaration(self, side: int, columns: Mapping[str, str]) -> str:
        """The option with which the user would declare these types, for the command line or for Python."""
        known = self._state.binding.schemas[side].columns or {}
        table = default_alias(self._node.tables[side].name)
        is_sole = len(self._node.tables) == 1
        # It takes the place of the present declaration, so it repeats those types.
        types = {name: sql_type(kind) for name, kind in self._node.types.items()}
        for name, kind in columns.items():
            declared_name = name if is_sole and name in known else f'{table}.{name}'
            types[declared_name] = sql_type(type_with(kind))
        if not OPTIONS['types'].startswith('--'):
            return f'{OPTIONS["types"]}{types!r}'
        from shlex import quote

        pairs = ','.join(f'{name}={kind}' for name, kind in types.items())
        return f'{OPTIONS["types"]} {quote(pairs)}'

    def _advice_without_type(self, side: int, found: NarrowTypes, error: SqlError) -> str:
        present = {name: kind for name, kind in self._types(side).items() if name in found.columns}
        cause = str(error).partition('\n')[0].removeprefix('invalid query: ').rstrip('.')
        advice = f'the query does not accept {self._declaration(side, found.columns)} ({cause})'
        if not present:
            return advice
        rejecting = f'resume with {self._declaration(side, present)} to send such rows to the dead-letter queue'
        if isinstance(error, TextOrderError):
            advice = f'{cause}; to confirm that, start over with {self._declaration(side, found.columns)} and --restart'
            return f'{advice}; otherwise convert the column with try_cast(), or {rejecting}'
        return f'{advice}; convert the column with try_cast(), or {rejecting}'

    def _failure(self, side: int, found: NarrowTypes, advice: str, columns: Mapping[str, str]) -> NarrowTypesError:
        """An error that asks the engine for a rebuild with all types learned so far.

        Without `columns` it names none.
        """
        table = self._node.tables[side].name
        schema = self._state.binding.schemas[side]
        learned = {**schema.wider, **columns} if columns else {}
        for name, kind in columns.items():
            # The new job's sample does not show that a column which has got its type later has had numbers.
            if name in schema.wider and kind == 'string' and schema.ordered_after(name, (kind,)).get(name) == NUMBERS:
                learned[name + PATH_SEPARATOR] = FEW_NUMBERS
            if kind == 'string' and not schema.is_sqlite and is_version(misfit_value(found.problem, name)):
                learned[name + PATH_SEPARATOR] = CODES
        # A column keeps its decimal commas when it widens further.
        commas = [(name, kind) for name, kind in (schema.commas or {}).items() if learned.get(name, kind) != kind]
        problem = f'{"stdin" if table == "-" else table}: {found.problem}'
        request = {
            'problem': problem,
            'step': self._context.graph.names[self._node],
            'table': table,
            'columns': [*commas, *learned.items()],
        }
        return NarrowTypesError(f'{problem}; {advice}', request)
