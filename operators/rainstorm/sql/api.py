"""Keeps the result of an SQL query current as its tables change. Other modules import only this and `declaring.py`.

plan = compile_query('SELECT city, count(*) AS n FROM visits GROUP BY 1', {
    'visits': Table({'city': 'string'}, followed=True),
})
view = View(plan)
view.absorb('visits', b'{"city": "Oslo"}\\n', JSON_LINES)
view.flush()
for lines in view.results('upserts'):
    print(lines.kind, lines.data)  # put b'{"city":"Oslo","n":1}\\n'
entry = view.checkpoint()  # View(plan).restore(entry) continues from here
"""

from importlib import import_module
from typing import TYPE_CHECKING

from .compile.awaited import awaited_tables
from .compile.compiler import compile_query
from .compile.conversions import can_convert, can_give_types, needed_spellings, needs_text
from .compile.copied_columns import copied_columns, loaded_columns
from .compile.doubts import LATER_VALUE, late_order_warnings, remedy_for
from .compile.filenames import FILENAME
from .compile.outline import Outline, find_tables, is_row_by_row, outline_of
from .compile.partitioning import SLOTS
from .compile.references import Reference
from .duckdb.database import GROUP_FILES
from .duckdb.errors import DataError, LibraryError, MalformedError, Place, SqlError, at_place, unknown_name
from .duckdb.libc import contains
from .duckdb.library import LIBRARY_VERSION
from .duckdb.locate import LIBRARY_VARIABLE
from .duckdb.python_functions import Declared, Probes, PythonFunction, check_function_names
from .duckdb.text import default_alias
from .duckdb.types import DECIMAL_DIGITS_MAX
from .edit.handover import Handover
from .edit.held_calls import holds_calls
from .meaning import LABELS_REQUEST, REQUEST, Meaning, json_meanings
from .plan import FIRST_EDITION, GUARDED_ROWS, LATEST_EDITION, RESULT, SKIP, Input, Operator, Plan, Spelling, Table
from .read.decimal_commas import COMMA_KINDS, COMMAS, COMMAS_IN_TEXT, COMMAS_OR_LISTS, with_points
from .read.empty_columns import null_paths, with_nulls
from .read.empty_objects import named_objects, sampled_values
from .read.given_types import BYTES, DOUBLE, NOT_GIVEN, SECONDS, TEXT_BYTES, merged_given, rounds_given
from .read.inference import infer_columns, parse_sql_type, sql_type
from .read.input_formats import CHANGES, CSV_OBJECTS, JSON_LINES, PARQUET, RELAYED_CHANGES, CopyText, Csv, Format
from .read.json_lines import parse_line
from .read.json_types import NESTING_MAX
from .read.maps import FIELDS_MAX, has_known_keys
from .read.marked_values import read_marks
from .read.members import PATH_SEPARATOR, collections_around, column_of_path, paths_to, type_at_path, with_members
from .read.mixed_values import Narrowing, narrowings, type_at, with_type_at
from .read.new_fields import unlisted_field
from .read.ordered_values import (
    CODES,
    FEW_NUMBERS,
    NUMBER_KINDS,
    NUMBERS,
    SQLITE_NUMBERS,
    UNSORTED_TIMES,
    are_signed_numbers,
    is_date_code,
    is_version,
    is_word,
    ordered_kind,
    ordered_values,
)
from .read.postgres_values import ALL_PLACES, FEWER_PLACES
from .read.problems import misfit_value
from .read.results import Lines, ResultForm
from .read.spellings import ambiguous_columns
from .read.watched_values import watchable_columns
from .read.whole_values import are_maps, as_column
from .read.wider_types import common_type, is_number, with_text_for_null
from .script.limits import deep_recursion
from .script.loads import Load
from .uses.column_uses import TableUses, Uses, cast_columns, text_uses
from .uses.query_index import QueryIndex, index_of

if TYPE_CHECKING:
    from .compile.views import (
        ShownOperator,
        ShownStore,
        ShownView,
        describe_views,
        outputs_of_statement,
        uncompiled_views,
    )
    from .edit.repair import repair_or_switch
    from .edit.transition import AT_POSITION, DROPPED, KEEP_STATE, UNDO, Edit, Obstacle, Transition, plan_transition
    from .parts.part_plans import KEYED, MERGE, READ
    from .parts.part_view import PartView
    from .read.column_blocks import ColumnBlocks
    from .read.row_groups import RowGroups
    from .run.deferred_rows import Admitted, DeferredBatch
    from .run.event_times import undeclared_times
    from .run.guesses import FirstValues, Guesses, MixedPaths, NarrowTypes, ObjectsInText
    from .run.late_rows import Horizon, Split
    from .run.mixed_columns import preferring_text
    from .run.view import View
    from .run.view_input import Absorbed
else:

    def __getattr__(name: str) -> object:
        for module, names in _IMPORTED_ON_USE.items():
            if name in names:
                return getattr(import_module(module, __package__), name)
        raise AttributeError(f'module {__name__!r} has no attribute {name!r}')


# A new job waits for the compiler, which needs none of these. They explain, edit or run a plan.
_IMPORTED_ON_USE = {
    '.compile.views': [
        'ShownOperator',
        'ShownStore',
        'ShownView',
        'describe_views',
        'outputs_of_statement',
        'uncompiled_views',
    ],
    '.edit.repair': ['repair_or_switch'],
    '.edit.transition': [
        'AT_POSITION',
        'DROPPED',
        'KEEP_STATE',
        'UNDO',
        'Edit',
        'Obstacle',
        'Transition',
        'plan_transition',
    ],
    '.parts.part_plans': ['KEYED', 'MERGE', 'READ'],
    '.parts.part_view': ['PartView'],
    '.read.column_blocks': ['ColumnBlocks'],
    '.read.row_groups': ['RowGroups'],
    '.run.deferred_rows': ['Admitted', 'DeferredBatch'],
    '.run.event_times': ['undeclared_times'],
    '.run.guesses': ['FirstValues', 'Guesses', 'MixedPaths', 'NarrowTypes', 'ObjectsInText'],
    '.run.late_rows': ['Horizon', 'Split'],
    '.run.mixed_columns': ['preferring_text'],
    '.run.view': ['View'],
    '.run.view_input': ['Absorbed'],
}

__all__ = [
    'MixedPaths',
    'TableUses',
    'Narrowing',
    'collections_around',
    'sampled_values',
    'paths_to',
    'type_at_path',
    'preferring_text',
    'narrowings',
    'type_at',
    'unknown_name',
    'unlisted_field',
    'with_type_at',
    'ALL_PLACES',
    'AT_POSITION',
    'BYTES',
    'CHANGES',
    'COMMAS',
    'COMMAS_IN_TEXT',
    'COMMAS_OR_LISTS',
    'COMMA_KINDS',
    'CSV_OBJECTS',
    'DECIMAL_DIGITS_MAX',
    'DOUBLE',
    'DROPPED',
    'FEWER_PLACES',
    'FILENAME',
    'FIRST_EDITION',
    'GROUP_FILES',
    'GUARDED_ROWS',
    'JSON_LINES',
    'KEEP_STATE',
    'KEYED',
    'LABELS_REQUEST',
    'LATER_VALUE',
    'ObjectsInText',
    'Uses',
    'cast_columns',
    'FEW_NUMBERS',
    'NUMBER_KINDS',
    'NUMBERS',
    'SQLITE_NUMBERS',
    'UNSORTED_TIMES',
    'ordered_kind',
    'ordered_values',
    'CODES',
    'are_signed_numbers',
    'is_date_code',
    'is_version',
    'is_word',
    'misfit_value',
    'remedy_for',
    'LATEST_EDITION',
    'LIBRARY_VARIABLE',
    'LIBRARY_VERSION',
    'MERGE',
    'NESTING_MAX',
    'NOT_GIVEN',
    'PARQUET',
    'PATH_SEPARATOR',
    'json_meanings',
    'read_marks',
    'READ',
    'RELAYED_CHANGES',
    'REQUEST',
    'RESULT',
    'SECONDS',
    'SKIP',
    'SLOTS',
    'TEXT_BYTES',
    'UNDO',
    'Absorbed',
    'Admitted',
    'DeferredBatch',
    'ColumnBlocks',
    'CopyText',
    'Csv',
    'DataError',
    'Declared',
    'Edit',
    'FirstValues',
    'Format',
    'Guesses',
    'Horizon',
    'Handover',
    'Input',
    'LibraryError',
    'Lines',
    'Load',
    'MalformedError',
    'Meaning',
    'NarrowTypes',
    'Obstacle',
    'Operator',
    'Outline',
    'PartView',
    'Place',
    'Plan',
    'Probes',
    'PythonFunction',
    'Reference',
    'ResultForm',
    'RowGroups',
    'ShownOperator',
    'ShownStore',
    'ShownView',
    'Spelling',
    'Split',
    'SqlError',
    'Table',
    'Transition',
    'View',
    'ambiguous_columns',
    'are_maps',
    'as_column',
    'at_place',
    'awaited_tables',
    'can_convert',
    'can_give_types',
    'check_function_names',
    'column_of_path',
    'common_type',
    'compile_query',
    'copied_columns',
    'contains',
    'deep_recursion',
    'default_alias',
    'describe_views',
    'find_tables',
    'infer_columns',
    'FIELDS_MAX',
    'has_known_keys',
    'holds_calls',
    'QueryIndex',
    'index_of',
    'text_uses',
    'is_number',
    'is_row_by_row',
    'late_order_warnings',
    'loaded_columns',
    'merged_given',
    'named_objects',
    'needed_spellings',
    'needs_text',
    'null_paths',
    'outline_of',
    'outputs_of_statement',
    'parse_line',
    'parse_sql_type',
    'plan_transition',
    'repair_or_switch',
    'rounds_given',
    'sql_type',
    'uncompiled_views',
    'undeclared_times',
    'watchable_columns',
    'with_members',
    'with_nulls',
    'with_points',
    'with_text_for_null',
]
