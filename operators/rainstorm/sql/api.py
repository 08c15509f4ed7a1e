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
from .compile.closing_bounds import closing_bounds
from .compile.compiler import compile_query
from .compile.conversions import can_convert, can_give_types, needed_spellings, needs_text, widens_numbers
from .compile.copied_columns import copied_columns, loaded_columns
from .compile.filenames import FILENAME, MissingFilename
from .compile.hints import read_hints
from .compile.outline import Outline, find_tables, is_row_by_row, outline_of
from .compile.partitioning import SLOTS
from .compile.references import Reference
from .duckdb.database import GROUP_FILES
from .duckdb.errors import (
    DataError,
    GainedFieldError,
    LibraryError,
    MalformedError,
    Place,
    RunError,
    SqlError,
    UpgradeError,
    at_place,
)
from .duckdb.libc import contains, contains_any
from .duckdb.library import LIBRARY_VERSION, library_version
from .duckdb.python_functions import Declared, Probes, PythonFunction, check_function_names
from .duckdb.text import default_alias
from .duckdb.types import DECIMAL_DIGITS_MAX
from .edit.handover import Handover
from .edit.held_calls import holds_calls
from .infer import stored as stored_types
from .infer.choose.accepts import Accepts, AcceptsChanges, RunningQuery, verdict_on
from .infer.choose.choose import choose, postponed
from .infer.choose.columns import (
    from_header,
    from_registry,
    from_source,
    with_alternative,
    with_changes,
    with_guessed,
    with_partition,
)
from .infer.choose.commas import comma_columns, is_last_resort
from .infer.choose.misreadings import TextOrderError, misreading_of_edit
from .infer.choose.numbers_in_text import check_number_lengths
from .infer.choose.open_results import open_results
from .infer.choose.sampled import from_sample
from .infer.column_types import DECLARED, NUMBER_TYPES, PARTITION, Alternative, Candidate, TableTypes
from .infer.profile.sample import profile_sample
from .infer.profile.texts import infer_columns
from .infer.profile.whole_values import are_maps, as_column
from .infer.profiles import FILLED, FIRST_VALUE, MISFIT, NESTED, REFUSED, Profiles, having, marked, merge
from .infer.question import TYPED, QueryTable, Verdict
from .infer.running import Abilities, Choice, RunningTable
from .infer.thresholds import NESTING_MAX, SAMPLE_BYTES
from .meaning import LABELS_REQUEST, REQUEST, Meaning, json_meanings
from .plan import FIRST_VERSION, RESULT, SKIP, Input, Operator, Plan, Spelling, Table
from .plan_exchanges import KEYED, MERGE, READ, SCAN
from .read.csv_results import CSV, with_places
from .read.decimal_commas import COMMAS_IN_TEXT
from .read.empty_columns import with_nulls
from .read.given_types import BYTES, DOUBLE, NOT_GIVEN, SECONDS, TEXT_BYTES, merged_given, rounds_given
from .read.input_formats import CHANGES, CSV_OBJECTS, JSON_LINES, PARQUET, RELAYED_CHANGES, CopyText, Csv, Format
from .read.json_lines import parse_line
from .read.key_search import may_have_new_spelling
from .read.marked_values import read_marks
from .read.members import column_of_path
from .read.new_fields import shows_new_columns, unlisted_field
from .read.postgres_values import ALL_PLACES, FEWER_PLACES
from .read.results import Lines, ResultForm
from .read.type_names import parse_sql_type, sql_type
from .read.watched_values import watchable_columns
from .read.wider_types import common_type, is_number
from .script.loads import Load
from .uses.column_uses import TableUses, Uses, cast_columns, names_reaching, text_uses
from .uses.named_members import named_members
from .uses.objects import compares_whole_maps
from .uses.query_index import index_of

if TYPE_CHECKING:
    from .compile.batch_filters import unused_values
    from .compile.views import (
        ShownOperator,
        ShownStore,
        ShownView,
        describe_views,
        outputs_of_statement,
        uncompiled_views,
    )
    from .edit.gained_stores import recomputed_outputs, without_gained
    from .edit.held_zones import changed_zones, zone_rules_of
    from .edit.kept_slots import IN_ONE_TASK, obstacles_in_slots, with_kept_slots
    from .edit.other_library import retracts_alike, statement_problem, with_new_statements
    from .edit.repair import IF_POSSIBLE, as_repair, is_correction, misses_repair, repair_or_switch, repaired
    from .edit.replays import Seed, replays_for_gained
    from .edit.stored_columns import has_same_state, is_stored
    from .edit.transition import (
        ADDED,
        AT_POSITION,
        DROPPED,
        KEEP_STATE,
        UNDO,
        Edit,
        Obstacle,
        Transition,
        plan_transition,
    )
    from .edit.zones_in_text import holds_parsed_times
    from .infer.check import TypeCheck
    from .infer.transition import Convert, Fail, Keep, RejectRows, transition
    from .parts.exchange_edits import keeps_places, problem_in_exchanges
    from .parts.exchange_view import ExchangeView
    from .parts.part_view import PartView
    from .parts.scan_view import RoutedScanView, ScanView
    from .parts.scans import scan_layout, scan_receivers, scanned_input, scanned_stores, scans_alike
    from .read.column_blocks import ColumnBlocks
    from .read.row_groups import RowGroups
    from .run.deferred_rows import Admitted, DeferredBatch
    from .run.event_times import undeclared_times
    from .run.late_rows import ANY_ORDER, Horizon, LateRule, Split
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
    '.compile.batch_filters': ['unused_values'],
    '.compile.views': [
        'ShownOperator',
        'ShownStore',
        'ShownView',
        'describe_views',
        'outputs_of_statement',
        'uncompiled_views',
    ],
    '.edit.gained_stores': ['recomputed_outputs', 'without_gained'],
    '.edit.held_zones': ['changed_zones', 'zone_rules_of'],
    '.edit.zones_in_text': ['holds_parsed_times'],
    '.edit.kept_slots': ['IN_ONE_TASK', 'obstacles_in_slots', 'with_kept_slots'],
    '.edit.other_library': ['retracts_alike', 'statement_problem', 'with_new_statements'],
    '.edit.repair': ['IF_POSSIBLE', 'as_repair', 'is_correction', 'misses_repair', 'repair_or_switch', 'repaired'],
    '.edit.replays': ['Seed', 'replays_for_gained'],
    '.edit.stored_columns': ['has_same_state', 'is_stored'],
    '.edit.transition': [
        'ADDED',
        'AT_POSITION',
        'DROPPED',
        'Edit',
        'KEEP_STATE',
        'Obstacle',
        'Transition',
        'UNDO',
        'plan_transition',
    ],
    '.infer.check': ['TypeCheck'],
    '.infer.transition': ['Convert', 'Fail', 'Keep', 'RejectRows', 'transition'],
    '.parts.exchange_edits': ['keeps_places', 'problem_in_exchanges'],
    '.parts.exchange_view': ['ExchangeView'],
    '.parts.part_view': ['PartView'],
    '.parts.scan_view': ['RoutedScanView', 'ScanView'],
    '.parts.scans': ['scan_layout', 'scan_receivers', 'scanned_input', 'scanned_stores', 'scans_alike'],
    '.read.column_blocks': ['ColumnBlocks'],
    '.read.row_groups': ['RowGroups'],
    '.run.deferred_rows': ['Admitted', 'DeferredBatch'],
    '.run.event_times': ['undeclared_times'],
    '.run.late_rows': ['ANY_ORDER', 'Horizon', 'LateRule', 'Split'],
    '.run.view': ['View'],
    '.run.view_input': ['Absorbed'],
}

__all__ = [
    'ALL_PLACES',
    'ADDED',
    'ANY_ORDER',
    'AT_POSITION',
    'BYTES',
    'CHANGES',
    'COMMAS_IN_TEXT',
    'CSV',
    'CSV_OBJECTS',
    'DECIMAL_DIGITS_MAX',
    'DECLARED',
    'DOUBLE',
    'DROPPED',
    'FEWER_PLACES',
    'FILENAME',
    'FILLED',
    'FIRST_VALUE',
    'GROUP_FILES',
    'JSON_LINES',
    'IF_POSSIBLE',
    'IN_ONE_TASK',
    'KEEP_STATE',
    'KEYED',
    'LABELS_REQUEST',
    'LIBRARY_VERSION',
    'FIRST_VERSION',
    'UpgradeError',
    'library_version',
    'changed_zones',
    'zone_rules_of',
    'holds_parsed_times',
    'retracts_alike',
    'statement_problem',
    'with_new_statements',
    'MERGE',
    'MISFIT',
    'NESTED',
    'NESTING_MAX',
    'NOT_GIVEN',
    'NUMBER_TYPES',
    'PARQUET',
    'PARTITION',
    'READ',
    'RoutedScanView',
    'SCAN',
    'ScanView',
    'read_hints',
    'check_number_lengths',
    'scan_layout',
    'scan_receivers',
    'scanned_input',
    'scanned_stores',
    'scans_alike',
    'REFUSED',
    'RELAYED_CHANGES',
    'REQUEST',
    'RESULT',
    'SAMPLE_BYTES',
    'SECONDS',
    'SKIP',
    'SLOTS',
    'TEXT_BYTES',
    'TYPED',
    'UNDO',
    'Abilities',
    'Absorbed',
    'Accepts',
    'Alternative',
    'AcceptsChanges',
    'Admitted',
    'Candidate',
    'Choice',
    'ColumnBlocks',
    'Convert',
    'CopyText',
    'Csv',
    'DataError',
    'Declared',
    'DeferredBatch',
    'Edit',
    'Fail',
    'Format',
    'GainedFieldError',
    'Handover',
    'Horizon',
    'Input',
    'Keep',
    'LateRule',
    'LibraryError',
    'Lines',
    'Load',
    'MalformedError',
    'Meaning',
    'MissingFilename',
    'Obstacle',
    'Outline',
    'PartView',
    'ExchangeView',
    'keeps_places',
    'problem_in_exchanges',
    'Place',
    'Operator',
    'Plan',
    'Probes',
    'Profiles',
    'PythonFunction',
    'QueryTable',
    'Reference',
    'RejectRows',
    'ResultForm',
    'RowGroups',
    'RunningQuery',
    'RunningTable',
    'ShownOperator',
    'ShownStore',
    'ShownView',
    'Spelling',
    'Split',
    'RunError',
    'SqlError',
    'Table',
    'TableTypes',
    'TableUses',
    'TextOrderError',
    'Transition',
    'TypeCheck',
    'Uses',
    'Verdict',
    'View',
    'are_maps',
    'as_column',
    'at_place',
    'awaited_tables',
    'can_convert',
    'can_give_types',
    'cast_columns',
    'named_members',
    'names_reaching',
    'check_function_names',
    'choose',
    'column_of_path',
    'closing_bounds',
    'comma_columns',
    'common_type',
    'compares_whole_maps',
    'compile_query',
    'contains',
    'contains_any',
    'copied_columns',
    'default_alias',
    'describe_views',
    'find_tables',
    'from_header',
    'from_registry',
    'from_sample',
    'from_source',
    'has_same_state',
    'having',
    'holds_calls',
    'index_of',
    'infer_columns',
    'is_last_resort',
    'is_number',
    'is_row_by_row',
    'is_stored',
    'json_meanings',
    'loaded_columns',
    'marked',
    'may_have_new_spelling',
    'merge',
    'merged_given',
    'misreading_of_edit',
    'needed_spellings',
    'needs_text',
    'obstacles_in_slots',
    'open_results',
    'outline_of',
    'outputs_of_statement',
    'parse_line',
    'parse_sql_type',
    'plan_transition',
    'postponed',
    'profile_sample',
    'read_marks',
    'recomputed_outputs',
    'repair_or_switch',
    'repaired',
    'as_repair',
    'is_correction',
    'misses_repair',
    'Seed',
    'replays_for_gained',
    'rounds_given',
    'shows_new_columns',
    'sql_type',
    'stored_types',
    'text_uses',
    'transition',
    'uncompiled_views',
    'undeclared_times',
    'unlisted_field',
    'unused_values',
    'verdict_on',
    'watchable_columns',
    'widens_numbers',
    'with_alternative',
    'with_changes',
    'with_guessed',
    'with_kept_slots',
    'with_nulls',
    'with_partition',
    'with_places',
    'without_gained',
]
