"""The lowest layer of a query's operator: it loads the plan and state, and keeps the column types wide enough.

The job stores a *binding* for each query: the plan, and the schemas of its tables. A table's *side* is its number in
the query. Types that were guessed from the first rows may prove too narrow. So every batch is read through `widening`,
which changes the types and tries again until the batch fits.
"""

from __future__ import annotations

from contextlib import contextmanager, nullcontext

from ..._errors import NarrowTypesError
from ..._traits import traits_of
from ...formats.data_types import parse_type
from ...graph.nodes import Source
from ...graph.query import OPTIONS, ROWS, Query
from ...graph.refusals import locating
from ...sql.api import (
    NOT_GIVEN,
    GainedFieldError,
    SqlError,
    TypeCheck,
    rounds_given,
    with_nulls,
)
from ...state.store import IncompatibleJobError
from ..context import UnsupportedError
from ..operator import StatefulOperator
from .binding import Binding
from .column_history import check_columns, extended
from .declarations import columns_with_empty_strings, guessed_columns
from .planning import compile_known
from .python_values import PLACES_MAX, first_rounded, spelled_lines
from .result_form import ResultReaders
from .running_types import RunningTypes
from .schema import Schema, detects_decimals
from .state import ViewState

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterator, Mapping
    from typing import Any, TypeVar

    from ...formats.connect import Version
    from ...formats.data_types import DataType
    from ...sql.api import Input, RunningTable
    from ..context import Context
    from .type_changes import TypeChanges

    T = TypeVar('T')


@contextmanager
def refusing() -> Iterator[None]:
    """Turns an error in the query into one that ends the job without a retry."""
    try:
        yield
    except SqlError as error:
        raise UnsupportedError(str(error)) from None


class TypedTables(StatefulOperator):
    node: Query
    state: ViewState
    role: str | None = None  # its part of a partitioned query (`parts.py`)

    def __init__(self, context: Context, node: Query) -> None:
        super().__init__(context, node)
        stored = context.queries.get(self.name, {})
        with refusing(), locating(node):
            binding = self._load_binding(stored)
        for table, schema in zip(node.tables, binding.schemas):
            table.is_log = schema.is_log
        signature = binding.signature(stored.get('digest', node.digest))
        self._stored_binding = binding
        # After `update --from-now`, the log still begins with the query's first plan.
        names = binding.with_removed_tables(node.table_names)
        first = binding if binding.origin is None else Binding.decode(binding.origin.binding, names)
        self.state = ViewState(context.store, self.state.name, signature, node, first, stored.get('threads', 1))
        self.state.role = self.role
        self.state.table_names = names
        context.store.steps[self.state.name] = self.state
        self.state.newest_revision = binding.revision
        self._running_types: RunningTypes | None = None

    def _load_binding(self, stored: Mapping[str, Any]) -> Binding:
        """The binding that the job has stored, or a new one. It is compiled again if the query has been edited."""
        node = self.node
        if stored:
            binding = Binding.decode(stored['binding'], node.table_names)
            binding.check_resumable(node)
        else:
            binding = Binding(self._open_schemas(), sinks={})
        node.result_readers = ResultReaders(self.context.graph, node, binding.sinks or {})
        node.stored_plan = binding.plan
        is_edited = not stored or (stored['digest'] != node.digest and not binding.is_of_moved(node, {}))
        # If only the declared types differ, the state is converted before the next batch.
        self._has_new_types = is_edited and binding.untyped == node.untyped_digest
        if is_edited and not self._has_new_types:
            self._recompile(binding, is_stored=bool(stored))
        has_schema = bool(binding.converted) or any(table.listed_columns for table in node.tables)
        self._has_unchecked_schema = bool(stored) and has_schema
        # With a schema file, `schema_change.py` converts it instead.
        self._has_new_schema = has_schema and (self._has_new_types or bool(binding.converted))
        self._has_new_types &= not has_schema
        return binding

    def _open_schemas(self) -> list[Schema]:
        graph = self.context.graph
        followed = self.context.followed
        schemas = []
        for table in self.node.tables:
            is_followed = not set(followed).isdisjoint(graph.upstream(table.node))
            schemas.append(Schema(table.form, is_followed, has_values=table.has_values))
        return schemas

    def _recompile(self, binding: Binding, is_stored: bool) -> None:
        """A stored job may continue only if the edited text gives the same plan."""
        before = binding.plan
        is_alike = len(binding.schemas) == len(self.node.tables)
        # Without the engine, only the first rows show whether a declared number has decimal commas.
        needs_sample = not is_stored and any(map(detects_decimals, self.node.tables))
        binding.plan = compile_known(self.node, binding.schemas) if is_alike and not needs_sample else None
        if is_stored and not (before and binding.plan and before.fingerprint == binding.plan.fingerprint):
            raise IncompatibleJobError(self.name, 'the query has changed')

    def _task(self, name: str) -> frozenset[Any]:
        """A set that the task has stored under this name."""
        return frozenset(self.state.task.data.get(name, ()))

    def _spec(self, side: int) -> Input:
        plan = self.state.binding.plan
        assert plan is not None
        return next(spec for spec in plan.inputs if spec.name == self.node.tables[side].name)

    def _types(self, side: int) -> dict[str, str]:
        """The types of the table's columns that the query reads."""
        return self._spec(side).columns

    def columns(self, side: int) -> tuple[str, ...]:
        binding = self.state.binding
        table = self.node.tables[side]
        used = binding.plan.used.get(table.name, ()) if binding.plan else ()
        # Until there is a sample, the first CSV file says how the columns are spelled.
        dialect = table.origin.form.dialect if isinstance(table.origin, Source) else None
        first_header = dialect.found if dialect else ()
        return (*(binding.schemas[side].columns or first_header), *used)

    def _empty_strings(self, side: int) -> frozenset[str]:
        table = self.node.tables[side]
        schema = self.state.binding.schemas[side]
        types = self._types(side) if self.state.binding.plan else {}
        return columns_with_empty_strings(self.node, table, schema, types)

    def _check_schemas(self, side: int, versions: list[Version]) -> None:
        """Records the schemas that a table's messages declare, and checks the columns that the query reads in them."""
        binding = self.state.binding
        name = self.node.tables[side].name
        known = self.state.task.data.get('column history', {})
        history = extended(known.get(side, {}), versions, binding.schemas[side].is_partitioned)
        if history != known.get(side, {}):
            self.state.task.put('column history', {**known, side: history})
        check_columns(history, name, binding.plan.used.get(name, ()) if binding.plan else ())

    def _check_doubles(self, side: int, data: bytes, given: DataType) -> None:
        """Ends the run before its next commit if a guessed DOUBLE has changed a `Decimal` in these lines."""
        table = self.node.tables[side]
        schema = self.state.binding.schemas[side]
        types = self._types(side)
        for name in guessed_columns(self.node, table, schema).intersection(types, given[1]):
            if not rounds_given(parse_type(types[name]), given[1][name]):
                continue
            if (value := first_rounded(data, name, schema.form != ROWS)) is not None:
                raise UnsupportedError(
                    f'the column {name} of {table.name} would round the Decimal {value} to a DOUBLE, because it has '
                    f'had floats or more than {PLACES_MAX} decimal places; round the values in the step, or declare '
                    f'the column a DOUBLE or a DECIMAL with {OPTIONS["types"]}'
                )

    def spelled(self, side: int, data: bytes, table: RunningTable) -> bytes:
        """Lines from `rows_of`, with their Python values as the present types of the table spell them."""
        if table.given == NOT_GIVEN:
            return data
        types = ((name, kind) for name, kind in self._types(side).items() if name in table.given[1])
        row = 'struct', {name: with_nulls(parse_type(kind), name, table.empty) for name, kind in types}
        return spelled_lines(data, table.given, row, self.state.binding.schemas[side].form != ROWS)

    def widening(self, side: int, read: Callable[[TypeCheck], T], given: DataType = NOT_GIVEN) -> T:
        """What `read` returns for a batch of a table, once the guessed types are wide enough for it."""
        # A function that hangs must still meet the deadline, so that its row becomes a dead letter.
        reading = nullcontext() if self.node.python_functions else self.context.unhurried
        with refusing():
            if self._has_new_types:
                with self.context.unhurried:
                    self._type_changes().apply_declared()
                self._has_new_types = False
            while True:
                if self._running_types is None or self._running_types.binding is not self.state.binding:
                    self._running_types = RunningTypes(self.context, self.node, self.state)
                types = self._running_types
                check = types.check(side, self._spec(side), given, self._fixed_columns(side))
                with reading, self._rebuilding_for_new_columns(side):
                    result = read(check)
                types.learn(side, check.learned)
                if not check.is_stopped:
                    return result
                if check.choice:
                    with self.context.unhurried:
                        types.learn(side, self._type_changes().apply(side, check.table, check.choice))

    @contextmanager
    def _rebuilding_for_new_columns(self, side: int) -> Iterator[None]:
        """Asks for a rebuild if a database table has gained a column, since a new job takes them from the catalog."""
        try:
            yield
        except GainedFieldError as error:
            table = self.node.tables[side]
            if not isinstance(table.origin, Source) or traits_of(table.origin.path).changes != 'events':
                raise
            problem = f'the results would lack the field {error.field}, which the table has gained'
            request = {'problem': problem, 'table': table.name, 'columns': [(error.field, '')], 'isRead': True}
            advice = 'start over with --restart to read it, or list the columns in the query'
            raise NarrowTypesError(f'{table.name}: {problem}; {advice}', request) from None

    def _type_changes(self) -> TypeChanges:
        """What gives the query wider types, as far as the readers of its results allow."""
        raise NotImplementedError

    def _fixed_columns(self, side: int) -> Collection[str]:
        """The columns that must keep their guessed types for now."""
        raise NotImplementedError
