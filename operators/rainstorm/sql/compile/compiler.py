"""Compiles a query into a `Plan`.

DuckDB optimizes the query, and `reader.py` applies a rule to each clause, which adds *stores* (tables of state) and
the statements that fill them. If no rule covers some part, such as a recursive CTE, `whole_query.py` is the fallback.

A table is *followed* if it never ends, and *static* if the first flush can wait for all its rows. A query is *bounded*
if none of its tables is followed.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import chain

from ..._dataclass import dataclass, replace
from ..._warnings import warning
from ...formats.data_types import format_type, parse_type
from ..duckdb.database import UTC
from ..duckdb.errors import DuckError, SqlError, UnreadablePlan
from ..duckdb.library import library_version
from ..duckdb.optimizers import FOR_PLANNING, allow_optimizers
from ..duckdb.python_functions import PythonFunction, check_names, register_functions
from ..duckdb.scratch import scratch_database
from ..duckdb.syntax import Tree, ctes_of, walk
from ..duckdb.text import parameter, without_nul
from ..duckdb.types import from_duck, parse_duck
from ..meaning import json_meanings
from ..plan import RESULT, Output, Plan, Table
from ..read.new_fields import NEW_COLUMN, known_fields
from ..script.copies import check_key
from ..script.limits import deep_recursion, recurses_deeply
from ..script.script import output_name, with_materialized_views
from ..translate.nullability import Nullability
from ..translate.trees import Trees
from ..uses.column_uses import Uses
from ..uses.objects import compares_whole_maps
from ..uses.query_index import QueryIndex
from .bound_query import BoundQuery
from .builder import Builder
from .clock import check_no_marker
from .clock_calls import CLOCK_WORDS, MARKER, clock_calls, with_clock_time, with_markers
from .clock_pins import with_pinned_markers
from .exchanges import decide_exchanges
from .first_arrivals import remove_fences, with_fences
from .folded_columns import folded_columns
from .hints import read_hints
from .inputs import inputs_of
from .join_order import is_lateral
from .list_indexes import zero_index_notes
from .lookups import ChangingStream, Lookups, refuse_recomputing
from .notes import Notes
from .outputs import cte_columns
from .passed_time import compile_passing_time, result_floors, timed_like
from .places import repeatable
from .reader import PlanReader, used_columns
from .references import Query, input_name
from .refused_views import check_each_view
from .relation import Relation
from .result_store import result_rows
from .sessions import with_session_markers
from .sorted_rows import Sorted
from .sources import source


@recurses_deeply
def compile_query(
    sql: str,
    tables: Mapping[str, Table],
    functions: Sequence[PythonFunction] = (),
    time_zone: str = UTC,
    like: Plan | None = None,
    prefers_changes: bool = False,
) -> Plan:
    """Compiles a query over `tables`, whose names are those that `find_tables` returns.

    `like` is a running plan of the query with other types, whose rules the new one keeps if it can.
    With `prefers_changes`, deduplication and window functions give changes even if their rows could be final.

    Raises:
        SqlError: The query is invalid or refused.
    """

    def compile_script(script: str) -> Plan:
        def compile_typed(typed: Mapping[str, Table]) -> Plan:
            return _compile_query(script, typed, functions, time_zone, like, prefers_changes)

        with deep_recursion():
            return compile_passing_time(script, tables, like, compile_typed)

    try:
        with repeatable(compile_script):
            return compile_script(sql)
    except SqlError:
        check_each_view(sql, lambda script: _compile_query(script, tables, (), time_zone, None, False))
        raise


def _compile_query(
    sql: str,
    tables: Mapping[str, Table],
    functions: Sequence[PythonFunction],
    time_zone: str,
    like: Plan | None,
    prefers_changes: bool,
) -> Plan:
    digests = {function.name: function.digest() for function in functions if function.name.lower() in sql.lower()}
    with scratch_database(time_zone) as database:
        check_names(database, functions)
        register_functions(database, functions)
        compiler = _Compiler(database, sql, tables)
        compiler.like = like
        compiler.prefers_changes = prefers_changes
        for destination, names in zip(compiler.query.script.destinations, compiler.names):
            check_key(sql, destination, names)
        visible = {name: compiler.visible_fields(name) for name in compiler.tables}
        compiler.use_clock()
        plan = compiler.compile()
        compiler.add_advice(plan)
    plan.functions = digests
    _complete(plan, compiler, visible)
    return plan


def _complete(plan: Plan, compiler: _Compiler, visible: Mapping[str, Sequence[str]]) -> None:
    """Adds the messages about types, and how to read each table. `visible` has the `visible_fields` of each."""
    plan.meanings = json_meanings(plan.columns)
    plan.notes += zero_index_notes(compiler.index, compiler.tables)
    for spec in plan.inputs:
        table = compiler.tables[spec.name]
        shown = [name for name in visible.get(spec.name, ()) if name in (NEW_COLUMN, *spec.columns)]
        spec.known_fields = known_fields(table, shown) if shown else {}
        spec.spelling = table.spelling.copy()
        if 'cast' in spec.spelling:
            texts = [name for name, kind in table.columns.items() if kind == 'string' and name in spec.columns]
            spec.spelling['cast'] = [name for name in texts if Uses(compiler.index, (name,)).is_cast_to_number]
        maps = {name: kind for name, kind in spec.columns.items() if 'map<' in kind and name in table.inferred}
        if compared := [name for name in maps if compares_whole_maps(compiler.index, name, parse_type(maps[name]))]:
            spec.spelling['sorted_maps'] = compared
    if compiler.translation is not None:
        compiler.translation.complete(plan)


def _has_lateral_join(optimized: Tree) -> bool:
    return any(is_lateral(node) for node in walk(optimized) if node.get('type') == 'JOIN')


def _rules_of(plan: Plan) -> list[tuple[str, str]]:
    return [(operator.name, operator.rule) for operator in plan.operators]


@dataclass(frozen=True)
class NotedPlan:
    """A plan, with what `views.py` needs to say which view each operator and store belongs to."""

    plan: Plan
    notes: Notes
    query: Query
    # The stores that a flush both fills and empties.
    scratch: Sequence[str]
    # The names of the columns in `Notes.results`, unless DuckDB has left some out.
    columns: Mapping[str, Sequence[str]]


@recurses_deeply
def compile_with_notes(
    sql: str, tables: Mapping[str, Table], functions: Sequence[PythonFunction], like: Plan, keeps_views: bool = False
) -> NotedPlan:
    """Compiles as `compile_query` does, for `views.py`. With `keeps_views`, no view is inlined."""
    with scratch_database(like.time_zone or UTC) as database:
        register_functions(database, functions)
        compiler = _Compiler(database, sql, timed_like(sql, tables, like))
        query = compiler.query
        syntax = compiler.syntax
        compiler.like = like
        views = [cte['key'] for cte in query.node['cte_map']['map'] if cte['key'] in query.script.texts]
        names = {view: cte_columns(database, syntax, query.node, view) for view in views}
        names.update((output_name(n), own) for n, own in enumerate(compiler.names))
        compiler.use_clock()
        if keeps_views:
            compiler.text = syntax.query(with_materialized_views(query.node, views))
        plan = compiler.compile()
    if compiler.translation is not None:
        compiler.translation.complete(plan)
    notes = compiler.builder.notes
    whole = {key: own for key, own in names.items() if len(own) == len(notes.results.get(key, ()))}
    return NotedPlan(plan, notes, query, compiler.builder.scratch, whole)


class _Compiler(BoundQuery):
    """Tries the ways to compile a query that DuckDB has accepted. `names` has the column names of each output."""

    builder: Builder  # the one that has made the latest plan
    has_clock = False
    like: Plan | None = None
    prefers_changes = False
    _table_stores = 0  # how many of the first stores belong to changing tables
    _folded: Sequence[set[int]] = ()  # by table, the columns that are read only to check their types

    @property
    def _column_names(self) -> set[str]:
        names = chain.from_iterable(table.columns for table in self.tables.values())
        return {name.lower() for name in names}

    def use_clock(self) -> None:
        """Rewrites the query to read the job's clock. A bounded query then has a placeholder, and no longer binds."""
        query = self.query
        if calls := clock_calls(query.node, self._column_names):
            query.node = with_clock_time(self.syntax, query.node, calls)
            self.has_clock = True
            if self.is_followed:
                from ..duckdb.stubs import register_condition

                register_condition(self.database, MARKER)
                query.node = with_pinned_markers(self.syntax, with_markers(self.syntax, query.node, query.error))
            self.text = self.syntax.query(query.node)

    def _check_followed(self, volatile: tuple[str, Tree] | None) -> None:
        """Refuses what only a bounded query may use. `volatile` is a call such as random(), and its node."""
        if volatile:
            call, place = volatile
            raise self.query.error(
                f'{call} cannot be used on followed input, because the result would depend on when a row is '
                'processed. Use a column of the input or a constant.',
                place,
            )
        if collation := self.query.collated_key():
            raise self.query.error(
                'COLLATE cannot be used in a key or a result on followed input, because keys are compared exactly. '
                'Use lower(...) or strip_accents(...) instead.',
                collation,
            )

    def compile(self) -> Plan:
        """Applies the rules, or else falls back to recomputing the whole query."""
        volatile = self.query.volatile(self._column_names)
        if self.is_followed:
            self._check_followed(volatile)
        reason = None
        try:
            if not volatile and (self.is_followed or not self.has_clock):
                return self._by_rules()
        except ChangingStream as found:  # a lookup join takes only the inserts of a changing table
            self.tables = found.tables
            return self.compile()
        except (UnreadablePlan, DuckError) as error:
            reason = error.summary if isinstance(error, DuckError) else str(error)
            if 'max_expression_depth' in reason:
                reason = 'a query of this depth'
        refuse_recomputing(self.query, self.is_followed, reason)
        if self.has_clock and self.is_followed:
            problem = f'the whole query would be recomputed at each tick of now(), because no rule covers {reason}'
            raise SqlError(f'{problem}. Remove one of the two.', near=CLOCK_WORDS)
        try:
            return self._as_a_whole(reason)
        except DuckError as error:
            raise SqlError(f'cannot compile the query: {error.summary}') from None

    def add_advice(self, plan: Plan) -> None:
        """Adds `never_null` and the warnings about PostgreSQL's dialect. Both describe the query as it was written."""
        has_dialect = any(table.dialect for table in self.tables.values())
        if not (has_dialect or any(output.key for output in plan.each_output())):
            return
        inputs = {input_name(n): table for n, table in enumerate(self.declared_tables)}
        nullability = Nullability(self.written, inputs)
        outputs = [self.written]
        if plan.outputs:
            queries = {cte['key']: cte['value']['query_node'] for cte in ctes_of(self.written)}
            outputs = [queries[output_name(n)] for n in range(len(plan.outputs))]
        plan.never_null = [nullability.never_null(query, names) for query, names in zip(outputs, self.names)]
        if has_dialect:
            from ..translate.dialect import dialect_warnings

            trees = Trees(self.database, self.syntax)
            followed = self.query.script.followed_views
            plan.warnings += dialect_warnings(trees, self.query.sql, self.written, inputs, followed, nullability)

    def _by_rules(self) -> Plan:
        if any(node.get('class') == 'COLLATE' for node in walk(self.query.node)):
            raise UnreadablePlan('a collation')
        optimized = self._optimized(self.text, FOR_PLANNING)
        self._folded = folded_columns(self, optimized, self._optimized)
        if self.is_followed:
            plan, self.builder = self._followed(optimized)
            return plan
        # Event time frees state early in a bounded query too, but only if every result that it gives is final.
        if any(table.is_timed for table in self.tables.values()):
            if (plan := self._read(optimized, uses_time=True)).append_only:
                return plan
        if _has_lateral_join(optimized):
            from .lateral_unnests import stateless_plan

            if flat := stateless_plan(lambda: self._read(self._flattened(), uses_time=False), self.like):
                return flat
        return self._read(optimized, uses_time=False)

    def _flattened(self) -> Tree:
        return self._optimized(self.text, [*FOR_PLANNING, 'unnest_rewriter'])

    def _optimized(self, sql: str, optimizers: Sequence[str]) -> Tree:
        """DuckDB's optimized plan, as the syntax tree of an equivalent query."""
        allow_optimizers(self.database, optimizers)
        try:
            text = with_session_markers(self.syntax, sql)
            fenced = with_fences(self.syntax, text, will_run=False)
            explained = self.database.texts(f'EXPLAIN (SQL) {fenced}')[0][1]
            plan = self.syntax.parse(without_nul(explained))
        except SqlError as error:
            raise UnreadablePlan("DuckDB's plan") from error
        if fenced != text:
            remove_fences(plan)
        return plan

    def _followed(self, optimized: Tree) -> tuple[Plan, Builder]:
        """Compiles a followed query. With a lateral join, DuckDB offers two plans, and the cheaper one is used."""
        if not _has_lateral_join(optimized):
            return self._in_wanted_form(optimized)
        from .lateral_unnests import cheaper_plan

        return cheaper_plan(
            joined=lambda: self._in_wanted_form(optimized),
            flat=lambda: self._in_wanted_form(self._flattened()),
            has_lookups=bool(self.query.looked_up),
        )

    def _in_wanted_form(self, optimized: Tree) -> tuple[Plan, Builder]:
        """Deduplication and window functions give plain rows, unless changes are preferred or `like` has them."""
        if self.prefers_changes and (changing := self._without_final_rows(optimized)):
            return changing
        plan = self._read(optimized, uses_time=True)
        builder = self.builder
        if self.like and builder.final_stores and _rules_of(plan) != _rules_of(self.like):
            changing = self._without_final_rows(optimized)
            if changing and _rules_of(changing[0]) == _rules_of(self.like):
                return changing
        return plan, builder

    def _without_final_rows(self, optimized: Tree) -> tuple[Plan, Builder] | None:
        try:
            return self._read(optimized, uses_time=True, allows_final_rows=False), self.builder
        except (SqlError, UnreadablePlan, ChangingStream):  # an operator such as a lookup needs the plain rows
            return None

    def _sources(self, used: list[set[int]], static: list[bool]) -> tuple[Builder, list[tuple[Relation, list[int]]]]:
        """Starts a plan. For each input, also returns its relation and the positions of the columns that it keeps."""
        inputs, positions = inputs_of(self, used)
        builder = Builder(self.database, self.syntax, inputs)
        sources = [(source(builder, n, is_static), positions[n]) for n, is_static in enumerate(static)]
        self._table_stores = len(builder.stores)
        return builder, sources

    def _read(self, optimized: Tree, uses_time: bool, allows_final_rows: bool = True) -> Plan:
        """Applies the rules to an optimized query. With `uses_time`, a table with event time is never static."""
        static = [not (table.followed or (uses_time and table.is_timed)) for table in self.tables.values()]
        used = [used_columns(optimized, input_name(n)) for n in range(len(static))]
        for positions, folded in zip(used, self._folded):
            positions.update(folded)
        builder, sources = self._sources(used, static)
        builder.allows_final_rows = allows_final_rows
        lookups = Lookups(builder, self.query, self.tables)
        reader = PlanReader(builder, {input_name(n): table for n, table in enumerate(sources)}, lookups)
        widths = [len(names) for names in self.names]
        if len(widths) == 1:
            outputs = [reader.query(optimized, shows_order=all(static))]
        else:
            outputs = reader.outputs(optimized, [output_name(n) for n in range(len(widths))], all(static))
            if [output.width for output in outputs] != widths:
                raise UnreadablePlan('these outputs')
        notes = self._remove_order(builder, outputs) if self.is_followed else []
        plan = self._plan(builder, outputs, static, is_whole=False)
        plan.notes += notes
        return lookups.completed(plan, optimized)

    def _remove_order(self, builder: Builder, outputs: list[Sorted]) -> list[str]:
        """Results that never end cannot be sorted, so this removes their order in place. Returns the notes."""
        written = [self.query.node]
        if len(outputs) > 1:  # several outputs are the last CTEs
            ctes = self.query.script.node['cte_map']['map'][-len(outputs) :]
            written = [cte['value']['query_node'] for cte in ctes]
        notes = []
        for n, rows in enumerate(outputs):
            if not rows.directions:
                continue
            if len(outputs) > 1 and rows.relation.is_static:
                builder.waits = True  # the first flush has all its rows, and sorts them
                continue
            outputs[n] = Sorted(rows.unsorted())
            if {modifier['type'] for modifier in written[n]['modifiers']} == {'ORDER_MODIFIER'}:
                notes = ['ORDER BY without LIMIT has no effect on followed input']
        return notes

    def _as_a_whole(self, reason: str | None) -> Plan:
        """The whole query as one operator without a key. `reason` is what no rule covers."""
        from .whole_query import recomputed_outputs, stored_columns

        tables = list(self.tables.values())
        static = [not table.followed for table in tables]
        query = QueryIndex(self.query.node)
        builder, sources = self._sources([stored_columns(query, table) for table in tables], static)
        outputs = recomputed_outputs(self, builder, sources, self.has_clock)
        plan = self._plan(builder, [*map(Sorted, outputs)], static, is_whole=True)
        if reason and tables:
            when = 'after each change' if self.is_followed else 'from all its stored input at the end'
            plan.warnings.insert(0, warning('WHOLE_QUERY_RECOMPUTED', when=when, reason=reason))
        return plan

    def _store_results(self, builder: Builder, rows: list[Sorted]) -> tuple[Relation, list[Output]]:
        """Adds the last store, which holds the results of all outputs until they have been handed out."""
        for number, output_rows in enumerate(rows):
            builder.notes.results[output_name(number)] = output_rows.relation.labels[: output_rows.width]
        types = [kind for _, kind in self.described]
        result, outputs = result_rows(builder, rows, self.names, types, self.is_followed)
        builder.store(result, dead=f'step <= {parameter("released")}', name=RESULT)
        builder.stores[-1].merge = None  # Merging would mix released rows with others.
        return result, outputs

    def _as_one_output(self, outputs: list[Output], append_only: bool) -> Output:
        """Describes several outputs together. The column `total` of the second is called `1.total`."""
        names = []
        for n, output in enumerate(outputs):
            names += [f'{n}.{name}' for name in output.names]
        # Any order makes all outputs of a bounded query wait for the end.
        order = '' if self.is_followed else max(output.order for output in outputs)
        return Output(names, positions=[], key=None, append_only=append_only, order=order, time=None)

    def _plan(self, builder: Builder, rows: list[Sorted], static: list[bool], is_whole: bool) -> Plan:
        """Adds the store of the results, and assembles the plan from what the builder has collected."""
        self.builder = builder
        result, outputs = self._store_results(builder, rows)
        if not builder.operators:
            builder.describe('select', 'applies to each change', (), 'none')
        # `decision` is how tasks can share the query, or else the reason why they cannot.
        if len(outputs) == 1:
            whole = outputs[0]
            outputs = []
            decision = builder.partitioner.decide(result, builder.stores[self._table_stores :], builder.scratch)
        else:
            whole = self._as_one_output(outputs, result.append_only)
            decision = 'it has several outputs'
        if self.has_clock:
            check_no_marker(builder)
            decision = 'it reads the current time'
        if self.is_followed and self.query.looked_up:
            decision = 'it has a lookup join'
        types = (format_type(from_duck(parse_duck(kind))) for _, kind in self.described)
        name_of = builder.notes.naming({output_name(n): own for n, own in enumerate(self.names)})
        hints = read_hints(self.query.sql, builder.inputs)
        if hints.partitioned and not isinstance(decision, str):
            decision = 'it has a partitioned table'
        exchanges = None
        if isinstance(decision, str) and builder.follows_arrival:
            decision = 'an aggregate depends on the order of its rows; give it an ORDER BY'
        elif isinstance(decision, str):
            found = decide_exchanges(builder, self._table_stores, hints, name_of)
            exchanges, decision = (None, found) if isinstance(found, str) else (found, decision)
        if exchanges and self.is_followed and not hints.asks_for_exchanges:
            exchanges = replace(exchanges, needs_hint=True)
        return Plan(
            version=library_version(),
            columns=dict(zip(whole.names, types)),
            key=whole.key,
            append_only=result.append_only,
            operators=[replace(operator, key=tuple(map(name_of, operator.key))) for operator in builder.operators],
            warnings=hints.warnings,
            inputs=builder.inputs,
            stores=builder.stores,
            statements=builder.statements,
            waits_for=[name for name, is_static in zip(self.tables, static) if is_static and builder.waits],
            order=whole.order,
            is_whole=is_whole,
            time=whole.time,
            needs_order=builder.needs_order,
            partitioning=None if isinstance(decision, str) else replace(decision, key=[*map(name_of, decision.key)]),
            obstacle=decision if isinstance(decision, str) else '',
            exchanges=exchanges,
            outputs=outputs,
            may_repeat_nulls=whole.may_repeat_nulls,
            is_key_optional=whole.is_key_optional,
            is_maintained=whole.is_maintained,
            late_counts=builder.late_counts,
            closings=builder.closings,
            insert_only=builder.insert_only,
            joins=builder.joins,
            clock_bounds=sorted(builder.clock_bounds),
            lookups=builder.used_lookups(),
            has_clock=self.has_clock,
            time_zone=None if self.database.time_zone == UTC else self.database.time_zone,
            floors=result_floors(result, whole.names) if self.is_followed else {},
        )
