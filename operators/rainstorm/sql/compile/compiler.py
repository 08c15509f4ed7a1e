"""Compiles a query into a `Plan`."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace

from ...formats.data_types import format_type, parse_type
from ..duckdb.database import UTC, Database
from ..duckdb.errors import DuckError, SqlError, UnreadablePlan, at_place
from ..duckdb.library import LIBRARY_VERSION
from ..duckdb.optimizers import FOR_PLANNING, allow_optimizers
from ..duckdb.python_calls import PythonCalls, PythonFunction, check_names
from ..duckdb.stubs import register_condition
from ..duckdb.syntax import Syntax, Tree, member_name, walk
from ..duckdb.text import columns, commas, distinct_names, identifier, parameter
from ..duckdb.types import DataType, from_duck, parse_duck, to_duck
from ..meaning import json_meanings
from ..plan import ARRIVAL, RESULT, Input, Output, Plan, Table
from ..read.new_fields import known_fields, reads_as_json, widened
from ..script.copies import check_key
from ..script.script import output_name, with_materialized_views
from ..script.window_calls import explained
from ..translate.translation import Translation, stored_table, translate
from .aliases import place_of_duplicate
from .builder import Builder, Recomputation
from .clock import check_no_marker
from .clock_calls import MARKER, at_clock, clock_calls, with_clock_time, with_markers
from .clock_pins import with_pinned_markers
from .doubts import TYPES_TO_TRY, cast_warnings, doubts_in, explain_doubt, remedy_for, text_order_warnings
from .event_time import NOW
from .filenames import with_filenames
from .limits import check_width, deep_recursion
from .lists import as_text, list_warnings, numbers_of, with_numbers
from .lookups import ChangingStream, Lookups, refuse_recomputing
from .maintained import ALL_RULES, LaterRules, with_kept_sinks
from .money import trying_money_as_text
from .nanoseconds import with_microseconds
from .notes import Notes
from .number_casts import cast_texts
from .outputs import combined, cte_columns, output_columns, tagged_query, untagged
from .partitioning import with_event_time
from .reader import PlanReader, Sorted, used_columns
from .references import Query, Reference, input_name
from .relation import Relation
from .rules import with_types
from .sessions import with_session_markers
from .sources import source
from .suspects import is_about_text, with_owners, with_type
from .timed_tables import ViewTime, check_time_type, spell_view_times, with_time
from .unread_columns import readable_columns, with_unread_columns


@deep_recursion()
def compile_query(
    sql: str,
    tables: Mapping[str, Table],
    functions: Sequence[PythonFunction] = (),
    time_zone: str = UTC,
    like: Plan | None = None,
) -> Plan:
    """Compiles a query over `tables`, whose names are those that `find_tables` returns.

    `like` is a running plan of the query with other types, whose rules the new one keeps if it can.

    Raises:
        SqlError: The query is invalid or refused.
    """
    return trying_money_as_text(lambda typed: _compile_query(sql, typed, functions, time_zone, like), tables)


def _compile_query(
    sql: str, tables: Mapping[str, Table], functions: Sequence[PythonFunction], time_zone: str, like: Plan | None
) -> Plan:
    digests = {one.name: one.digest() for one in functions if one.name.lower() in sql.lower()}
    with closing(Database(time_zone=time_zone)) as database:
        check_names(database, functions)
        PythonCalls(database, functions)
        compiler = _Compiler(database, sql, tables)
        compiler.like = like
        for destination, names in zip(compiler.query.script.destinations, compiler.names):
            check_key(sql, destination, names)
        watched = compiler.tables_with_visible_fields()
        compiler.use_clock()
        plan = compiler.compile()
    plan.functions, plan.meanings = digests, json_meanings(plan.columns)
    plan.warnings += list_warnings(compiler.tables, plan)
    plan.warnings += text_order_warnings(compiler.query.node, compiler.tables, plan)
    plan.warnings += cast_warnings(compiler.query.node, compiler.tables)
    for one in plan.inputs:
        table = compiler.tables[one.name]
        one.known_fields = known_fields(table) if one.name in watched else {}
        one.spelling = table.spelling.copy()
        if 'cast' in one.spelling:
            one.spelling['cast'] = [name for name in cast_texts(compiler.query.node, table) if name in one.columns]
    if compiler.translation is not None:
        compiler.translation.complete(plan)
    return plan


@dataclass(frozen=True)
class NotedPlan:
    plan: Plan
    notes: Notes
    query: Query
    # The stores that a flush both fills and empties.
    scratch: Sequence[str]
    # The names of the columns in `Notes.results`, unless DuckDB has left some out.
    columns: Mapping[str, Sequence[str]]


@deep_recursion()
def compile_with_notes(
    sql: str, tables: Mapping[str, Table], functions: Sequence[PythonFunction], zone: str, keeps_views: bool = False
) -> NotedPlan:
    """Compiles as `compile_query` does, for `views.py`. With `keeps_views`, no view is inlined."""
    with closing(Database(time_zone=zone)) as database:
        PythonCalls(database, functions)
        compiler = trying_money_as_text(lambda typed: _Compiler(database, sql, typed), tables)
        query, syntax = compiler.query, compiler.syntax
        views = [one['key'] for one in query.node['cte_map']['map'] if one['key'] in query.script.texts]
        names = {view: cte_columns(database, syntax, query.node, view) for view in views}
        names.update((output_name(n), one) for n, one in enumerate(compiler.names))
        compiler.use_clock()
        if keeps_views:
            compiler.text = syntax.query(with_materialized_views(query.node, views))
        plan = compiler.compile()
    if compiler.translation is not None:
        compiler.translation.complete(plan)
    notes = compiler.builder.notes
    whole = {key: one for key, one in names.items() if len(one) == len(notes.results.get(key, ()))}
    return NotedPlan(plan, notes, query, compiler.builder.scratch, whole)


class _Compiler:
    builder: Builder  # of the last plan
    has_clock = False
    like: Plan | None = None

    def __init__(self, database: Database, sql: str, tables: Mapping[str, Table]) -> None:
        self.database, self.syntax = database, Syntax(database)
        self.query = Query(self.syntax, sql)
        self.tables = {name: self._table(reference, tables) for name, reference in self.query.references.items()}
        self.is_followed = any(table.followed for table in self.tables.values())
        for name, table in self.tables.items():
            self._declare(name, with_numbers(self.query.node, table, self.tables))
        self.query.node = with_filenames(self.syntax, self.query.node, self.tables)
        spell_view_times(database, self.syntax, self.query)
        self.translation = self._translate() if any(table.meanings for table in self.tables.values()) else None
        if any('_ns' in kind for table in self.tables.values() for kind in table.columns.values()):
            self.query.node = with_microseconds(self.syntax, self.query.node, self._binding_failure)
        self.text = self.syntax.query(self.query.node)
        self.described = self._describe()
        check_width(len(self.described))
        # Of the columns of each output.
        self.names = [distinct_names(name for name, _ in self.described)]
        if (count := len(self.query.script.destinations)) > 1:
            self.names = output_columns(database, self.syntax, self.query.node, count)
        self._table_stores = 0  # how many of the first stores belong to changing tables

    def _create(self, name: str, types: Mapping[str, DataType] | None = None) -> None:
        types = types or {column: parse_type(kind) for column, kind in self.tables[name].columns.items()}
        fields = (f'{identifier(one)} {to_duck(kind)}' for one, kind in zip(distinct_names(types), types.values()))
        self.database.run(f'CREATE OR REPLACE TABLE {input_name(list(self.tables).index(name))} ({commas(fields)})')

    def _translate(self) -> Translation:
        """Gives the tables the types in which their columns are stored, and rewrites the query for those."""
        try:
            declared = self.database.describe(self.syntax.query(self.query.node))
        except DuckError:
            declared = []  # such as a product with too many decimal places
        for name, table in self.tables.items():
            self._declare(name, stored_table(table))
        inputs = {input_name(n): named for n, named in enumerate(self.tables.items())}
        translation = translate(self.database, self.syntax, self.query.node, inputs, declared)
        self.query.node = translation.query
        return translation

    def _describe(self) -> list[tuple[str, ...]]:
        while True:
            try:
                return self.database.describe(self.text)
            except DuckError as error:
                message, position = self._binding_failure() or (error.summary, None)
            failed = [one for one in walk(self.query.node) if position and one.get('query_location') == position]
            doubts = doubts_in(failed, self.tables)
            # An error in a macro, or about a field of a text, has no place that names its column.
            named = doubts_in(with_owners(self.query.node), self.tables) if is_about_text(message) else []
            suspects = doubts or [(name, path) for name, path in named if not self.tables[name].doubts[path]]
            is_retyped = any(self._retype(name, path, message, position if doubts else None) for name, path in suspects)
            if not (is_retyped or self._read_list_as_text(message, position, failed)):
                raise self._binding_error(explained(self.query.sql, message, position), position, suspects)

    def _read_list_as_text(self, message: str, position: int | None, failed: list[Tree]) -> bool:
        """Finds a column in `Table.lists` that causes a binding failure. The failed expression may have an alias."""
        named = set(map(member_name, walk(failed)))
        suspects = [(name, column) for name, table in self.tables.items() for column in numbers_of(table)]
        for name, column in sorted(suspects, key=lambda one: one[1].lower() not in named):
            table = self.tables[name]
            self._declare(name, as_text(table, column))
            if self._binding_failure() != (message, position):
                return True
            self._declare(name, table)
        return False

    def _retype(self, name: str, path: str, message: str, position: int | None) -> bool:
        """Gives a column or member without values the first type with which a binding failure goes away."""
        table = self.tables[name]
        if table.doubts[path]:
            return False
        for kind in TYPES_TO_TRY:
            self._declare(name, with_type(table, path, kind))
            other, place = self._binding_failure() or ('', None)
            if not other or (place != position if position else other != message and is_about_text(other)):
                return True
        self._declare(name, table)
        return False

    def _declare(self, name: str, table: Table) -> None:
        self.tables[name] = table
        self._create(name)

    def tables_with_visible_fields(self) -> set[str]:
        """The open tables of which a further field would change the columns of the result, or could be read as JSON."""
        found = set()
        for name, table in self.tables.items():
            if table.is_open:
                self._create(name, widened(table))
                try:
                    is_same = self.database.describe(self.text) == self.described
                except DuckError:
                    is_same = False  # such as a UNION of two stars
                self._create(name)
                if not is_same or reads_as_json(self.query.node, table):
                    found.add(name)
        return found

    def _table(self, reference: Reference, tables: Mapping[str, Table]) -> Table:
        """The table of a reference, with the event time that the query gives it."""
        name, place = reference.name, self.query.places[reference.name]
        table = tables.get(name) or next((one for known, one in tables.items() if known.lower() == name.lower()), None)
        if table is None:
            known = f'The tables are: {commas(tables)}.' if tables else "Name a source in quotes: FROM 'orders.csv'."
            raise self.query.error(f'there is no table {name}. {known}', place)
        if not table.columns:
            problem = f'{name} has no known columns: it is empty, or no record is an object'
            raise self.query.error(f'{problem}. Declare their names and types.', place)
        if reference.time is not None:
            table = with_time(self.query, reference, table)
        for column in (*table.key, *filter(None, [table.time])):
            if column not in table.columns:
                raise self.query.error(
                    f'{name} has no column {column}. Its columns are: {commas(table.columns)}.', place
                )
        if table.time is not None and table.doubts.get(table.time) == '':
            table = with_type(table, table.time, 'timestamptz')
        check_time_type(self.query, reference, table)
        return table

    def _binding_failure(self, query: Tree | None = None) -> tuple[str, int | None] | None:
        """Binds the tree instead of the generated text, because its nodes know their place in the user's query."""
        self.database.run('SET errors_as_json = true')
        tree = self.syntax.serialized(query or self.query.node)
        padding = ' ' * len(self.query.sql.encode())  # an error without a place gets that of the call
        try:
            self.database.describe(f'FROM {padding}json_execute_serialized_sql({tree})')
        except DuckError as error:
            details = json.loads(str(error))
            return details['exception_message'], int(details['position']) if details.get('position') else None
        finally:
            self.database.run('SET errors_as_json = false')
        return None

    def _binding_error(self, message: str, position: int | None, doubts: list[tuple[str, str]]) -> SqlError:
        message = re.sub(r'\s*Candidate bindings:.*', '', message).strip().replace('\t', '  ')
        if doubts:
            message = re.sub(r'\s*Candidate functions:.*', '', message, flags=re.DOTALL)
        if 'extension' in message and 'INSTALL' in message:
            message = f"{message.partition(chr(10))[0]} RainStorm does not load DuckDB's extensions."
        position = place_of_duplicate(self.query.node, message) or position
        text = str(at_place(f'invalid query: {message}', self.query.sql, position))
        for name, column in doubts:
            text += f'\n{explain_doubt(name, column, self.tables[name].doubts[column])}. '
            text += remedy_for(self.tables[name], column)
        if 'TIMESTAMPTZ_NS' in message.partition('\n')[0]:
            text += '\nFew functions accept nanoseconds with a time zone. Cast the value, as in ts::TIMESTAMPTZ.'
        if 'column' in message.lower():
            text += ''.join(f'\nColumns of {name}: {commas(table.columns)}' for name, table in self.tables.items())
        return SqlError(text)

    @property
    def _column_names(self) -> set[str]:
        return {name.lower() for table in self.tables.values() for name in table.columns}

    def use_clock(self) -> None:
        """Rewrites the query to read the job's clock. A bounded one can no longer be bound, but only run."""
        query = self.query
        if calls := clock_calls(query.node, self._column_names):
            query.node, self.has_clock = with_clock_time(self.syntax, query.node, calls), True
            if self.is_followed:
                register_condition(self.database, MARKER)
                query.node = with_pinned_markers(self.syntax, with_markers(self.syntax, query.node, query.error))
            self.text = self.syntax.query(query.node)

    def compile(self) -> Plan:
        volatile = self.query.volatile(self._column_names)
        if volatile and self.is_followed:
            raise self.query.error(
                f'{volatile[0]} cannot be used on followed input, because the result would depend on when a row is '
                'processed. Use a column of the input or a constant.',
                volatile[1],
            )
        if self.is_followed and (collation := self.query.collated_key()):
            raise self.query.error(
                'COLLATE cannot be used in a key or a result on followed input, because keys are compared exactly. '
                'Use lower(...) or strip_accents(...) instead.',
                collation,
            )
        reason = None
        try:
            if not volatile and (self.is_followed or not self.has_clock):
                return self._by_rules()
        except ChangingStream as found:
            self.tables = found.tables
            return self.compile()
        except (UnreadablePlan, DuckError) as error:
            reason = error.summary if isinstance(error, DuckError) else str(error)
            reason = 'a query of this depth' if 'max_expression_depth' in reason else reason
        refuse_recomputing(self.query, self.is_followed, reason)
        if self.has_clock and self.is_followed:
            problem = f'the whole query would be recomputed at each tick of now(), because no rule covers {reason}'
            raise SqlError(f'{problem}. Remove one of the two.')
        try:
            return self._as_a_whole(reason)
        except DuckError as error:
            raise SqlError(f'cannot compile the query: {error.summary}') from None

    def _by_rules(self) -> Plan:
        if any(one.get('class') == 'COLLATE' for one in walk(self.query.node)):
            raise UnreadablePlan('a collation')
        allow_optimizers(self.database, FOR_PLANNING)
        try:
            text = with_session_markers(self.syntax, self.text)
            optimized = self.syntax.parse(self.database.texts(f'EXPLAIN (SQL) {text}')[0][1])
        except SqlError as error:
            raise UnreadablePlan("DuckDB's plan") from error
        if self.is_followed:
            plan, self.builder = with_kept_sinks(lambda x: (self._read(optimized, True, x), self.builder), self.like)
            return plan
        # Event time frees state early in a bounded query too, but only if every result that it gives is final.
        if any(table.is_timed for table in self.tables.values()):
            if (plan := self._read(optimized, uses_time=True)).append_only:
                return plan
        return self._read(optimized, uses_time=False)

    def _sources(self, used: list[set[int]], static: list[bool]) -> tuple[Builder, list[tuple[Relation, list[int]]]]:
        inputs, positions = [], []
        for index, ((name, table), read) in enumerate(zip(self.tables.items(), used)):
            view = ViewTime(self.database, self.syntax, self.query, index) if self.query.references[name].view else None
            names, read = list(table.columns), read | (view.columns if view else set())
            needed = {*(table.key if table.changing else ()), table.time}
            kept = [one for n, one in enumerate(names) if n in read or one in needed]
            kept = kept or names[: table.changing or bool(table.other_changes)]  # DuckDB has no empty structs
            key = [kept.index(one) for one in table.key] if set(table.key) <= set(kept) else []
            time = None if table.time is None else kept.index(table.time)
            late = None if table.late is None else round(table.late * 1e6)
            inferred = [one for one in kept if one in table.inferred]
            inputs.append(
                Input(name, {one: table.columns[one] for one in kept}, inferred, key, table.changing, time, late)
            )
            inputs[-1].take_traits(table)
            positions.append([names.index(one) for one in kept])
            inputs[-1].computed_time = view.computed(inputs[-1], positions[-1]) if view else None
        builder = Builder(self.database, self.syntax, inputs)
        sources = [(source(builder, n, is_static), positions[n]) for n, is_static in enumerate(static)]
        self._table_stores = len(builder.stores)
        return builder, sources

    def _read(self, optimized: Tree, uses_time: bool, rules: LaterRules = ALL_RULES) -> Plan:
        static = [not (table.followed or (uses_time and table.is_timed)) for table in self.tables.values()]
        builder, sources = self._sources([used_columns(optimized, input_name(n)) for n in range(len(static))], static)
        builder.allows_optional_keys, builder.allows_final_rows = rules
        lookups = Lookups(builder, self.query, self.tables)
        reader = PlanReader(builder, {input_name(n): one for n, one in enumerate(sources)}, lookups)
        widths = [len(names) for names in self.names]
        if len(widths) == 1:
            outputs, written = [reader.query(optimized, shows_order=all(static))], [self.query.node]
        else:
            outputs = reader.outputs(optimized, [output_name(n) for n in range(len(widths))], all(static))
            written = [one['value']['query_node'] for one in self.query.script.node['cte_map']['map'][-len(widths) :]]
            if [one.width for one in outputs] != widths:
                raise UnreadablePlan('these outputs')
        warnings = []
        for n, rows in enumerate(outputs):
            if not (self.is_followed and rows.directions):
                continue
            if len(outputs) > 1 and rows.relation.is_static:
                builder.waits = True  # the first flush has all its rows, and sorts them
                continue
            outputs[n] = Sorted(rows.unsorted())
            if {one['type'] for one in written[n]['modifiers']} == {'ORDER_MODIFIER'}:
                warnings = ['ORDER BY without LIMIT has no effect on followed input']
        return lookups.completed(self._plan(builder, outputs, static, warnings, is_whole=False), optimized)

    def _as_a_whole(self, reason: str | None) -> Plan:
        """The whole query as one operator without a key. `reason` is what no rule covers."""
        tables = list(self.tables.values())
        static = [not table.followed for table in tables]
        builder, sources = self._sources([readable_columns(self.query.node, one) for one in tables], static)
        text, types, widths = self.text, [kind for _, kind in self.described], [len(one) for one in self.names]
        if len(widths) > 1:
            text, types = tagged_query(self.syntax, self.query.node, widths, types), [*types, 'INTEGER']
        text, names = at_clock(text, NOW) if self.has_clock else text, columns(len(types))
        # Without its collation, a value that changes only in case is still a change.
        selected = [f'{one} COLLATE "binary" AS {one}' if kind == 'VARCHAR' else one for one, kind in zip(names, types)]

        def body(*inputs: str) -> str:
            ctes = commas(
                f'{input_name(n)}({commas(_column_names(table))}) '
                f'AS (SELECT {commas(with_unread_columns(table, kept))} FROM ({rows}))'
                for n, (table, (_, kept), rows) in enumerate(zip(tables, sources, inputs))
            )
            return f'{"WITH " if ctes else ""}{ctes} SELECT {commas(selected)} FROM ({text}) AS q({commas(names)})'

        labels = [*(name for one in self.names for name in one), '(output)'][: len(names)]
        relation = builder.recompute(Recomputation('whole query', body, labels), *(one for one, _ in sources))
        when = 'after each change' if self.is_followed else 'from all its stored input at the end'
        warning = f'the whole query is recomputed {when}, which is slow on large input: no rule covers {reason}'
        outputs = untagged(builder.shared(relation), widths) if len(widths) > 1 else [relation]
        warnings = [warning] if reason and tables else []
        return self._plan(builder, [*map(Sorted, outputs)], static, warnings, is_whole=True)

    def _results(self, builder: Builder, outputs: list[Sorted]) -> tuple[Relation, list[Output]]:
        """The rows of the result's store, and the outputs in them."""
        relations, described, types = [], [], [kind for _, kind in self.described]
        for rows, names in zip(outputs, self.names):
            own, types = types[: len(names)], types[len(names) :]
            result, time = with_event_time(with_types(builder, rows.relation, own))
            keys = [key for key in result.keys if all(n < len(names) for n in key)]
            joined = None if keys or result.joined_key is None else result.joined_key.columns
            if may_repeat_nulls := joined is not None and max(joined) < len(names):
                keys = [frozenset(joined or ())]
            key = tuple(names[n] for n in sorted(keys[0])) if keys else None
            order = commas(rows.order, [ARRIVAL] * rows.is_stable)
            relations.append(result)
            described.append(Output(names, [], key, result.append_only, order, time, may_repeat_nulls))
        if len(outputs) == 1:
            return relations[0], described
        result, positions = combined(builder, relations, [len(names) for names in self.names])
        return result, [replace(one, positions=own) for one, own in zip(described, positions)]

    def _plan(
        self, builder: Builder, rows: list[Sorted], static: list[bool], warnings: list[str], is_whole: bool
    ) -> Plan:
        self.builder = builder
        builder.notes.results.update((output_name(n), one.relation.labels[: one.width]) for n, one in enumerate(rows))
        result, outputs = self._results(builder, rows)
        builder.store(result, dead=f'step <= {parameter("released")}', name=RESULT)
        builder.stores[-1].merge = None  # Merging would mix released rows with others.
        if not builder.operators:
            builder.describe('select', 'applies to each change', (), 'none')
        if len(outputs) == 1:
            whole, outputs = outputs[0], []
            decision = builder.partitioner.decide(result, builder.stores[self._table_stores :], builder.scratch)
        else:
            names = [f'{n}.{name}' for n, one in enumerate(outputs) for name in one.names]
            order = '' if self.is_followed else max(one.order for one in outputs)  # any, so that all wait for the end
            whole, decision = Output(names, [], None, result.append_only, order, None), 'it has several outputs'
        if self.has_clock:
            check_no_marker(builder)
            decision = 'it reads the current time'
        types = (format_type(from_duck(parse_duck(kind))) for _, kind in self.described)
        name_of = builder.notes.naming({output_name(n): one for n, one in enumerate(self.names)})
        return Plan(
            version=LIBRARY_VERSION,
            columns=dict(zip(whole.names, types)),
            key=whole.key,
            append_only=result.append_only,
            operators=[replace(one, key=tuple(map(name_of, one.key))) for one in builder.operators],
            warnings=warnings,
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
            outputs=outputs,
            may_repeat_nulls=whole.may_repeat_nulls,
            late_counts=builder.late_counts,
            has_clock=self.has_clock,
            time_zone=None if self.database.time_zone == UTC else self.database.time_zone,
        )


def _column_names(table: Table) -> list[str]:
    return [identifier(name) for name in distinct_names(table.columns)]
