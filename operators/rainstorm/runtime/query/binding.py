"""Decides the columns and key of each table of a query, and compiles it.

What a source declares comes first, then a sample; `types=` overrides both. A table that has neither at submission,
such as the output of a Python step, is sampled from its first records, and the query is compiled then.
"""

from __future__ import annotations

import json
import re
import zlib
from base64 import b64decode, b64encode
from dataclasses import asdict, dataclass, field, replace
from typing import NamedTuple

from ...formats.data_types import format_type, parse_type
from ...graph.nodes import Source
from ...graph.query import CHANGES, OPTIONS, ROWS
from ...sql.api import (
    COMMA_KINDS,
    COMMAS,
    COMMAS_IN_TEXT,
    COMMAS_OR_LISTS,
    CSV_OBJECTS,
    FIELDS_MAX,
    JSON_LINES,
    NOT_GIVEN,
    PATH_SEPARATOR,
    REQUEST,
    SKIP,
    Handover,
    Meaning,
    Plan,
    Spelling,
    SqlError,
    Table,
    ambiguous_columns,
    are_maps,
    as_column,
    column_of_path,
    compile_query,
    deep_recursion,
    default_alias,
    has_known_keys,
    infer_columns,
    is_number,
    json_meanings,
    named_objects,
    null_paths,
    reads_only_members,
    sql_type,
    with_members,
    with_points,
    with_text_for_null,
)
from .csv_checks import check_header
from .result_form import check_form, compile_in_form, has_final_rows
from .rows import current_rows

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

    from ...formats.data_types import DataType
    from ...graph.query import Query, TableInput

SAMPLE_BYTES = 256 * 1024
TIME_TYPES = ('timestamp', 'timestamp_ns', 'timestamptz', 'timestamptz_ns', 'date')
# Stands for the columns that `types=` does not name.
UNDECLARED = 'a column that is not in types'
# In `Schema.copied`: a number that is passed on as text, so that it keeps all its digits.
DIGITS = 'digits'
_NUMBERS = re.compile(r'(list<)*(u?int\d+|float|double|decimal\(([12]?\d|3[0-8]),\d+\))>*')
_LISTS_KEYS = re.compile(r'\bjson_(keys|exists|structure|each|tree)\b', re.IGNORECASE)
_LATER_MEMBERS = (
    'guessed',
    'wider',
    'tried',
    'empty',
    'schema_id',
    'filename',
    'has_values',
    'has_old_rows',
    'commas',
    'named',
    'meanings',
)
# These are stored only if they are set, because earlier releases refuse them.
_OPTIONAL_MEMBERS = ('is_versioned', 'database', 'is_sequential', 'is_one_file', 'choices')


class Choice(NamedTuple):
    """Another type that a column could have (`type_choices.py`). It `shows` 'always', 'in types' or 'never'."""

    kind: str
    doubts: dict[str, str]
    shows: str


@dataclass
class Schema:
    """What is known about a table apart from the user's options. `columns` is None until there is a sample."""

    form: str
    followed: bool
    columns: dict[str, str] | None = None
    key: list[str] = field(default_factory=list)
    is_inferred: bool = False
    doubts: dict[str, str] = field(default_factory=dict)  # as in `Table`
    is_csv: bool = False  # an empty field is null
    is_partitioned: bool = False  # only the records of one key are in order
    is_log: bool = False  # as in `TableInput`
    # The columns with a decimal comma, if the user has not named them and the file has some, or has semicolons.
    decimals: list[str] | None = None
    ambiguous: list[str] = field(default_factory=list)  # as in `Spelling`
    guessed: list[str] = field(default_factory=list)  # the columns whose types may widen
    wider: dict[str, str] = field(default_factory=dict)  # the types that values after the sample have needed
    tried: dict[str, list[str]] = field(default_factory=dict)  # as in `Guesses`
    empty: list[str] = field(default_factory=list)  # the paths in `doubts` that take the type of their first values
    schema_id: int | None = None  # that of the columns in a schema registry
    filename: str | None = None  # as in `Table`
    has_values: bool = False  # each record is the value of the column `json`
    has_old_rows: bool = False  # an update or a delete comes with the whole old row, so the table needs no key
    # The `comma_kind` of each column with decimal commas that the reader leaves. None unless they are to be detected.
    commas: dict[str, str] | None = None
    named: list[str] = field(default_factory=list)  # as in `Guesses`
    meanings: dict[str, dict[str, Any]] = field(default_factory=dict)  # the fields of each `Meaning`
    is_versioned: bool = False  # as in `Table`
    database: int | None = None  # as in `Table`; it is set only in a query with lookup(), or if `is_sequential`
    is_sequential: bool = False  # as in `Table`; it is set only for changes in timed()
    is_one_file: bool = False  # it is set only for keyed rows in timed() with an idle time
    choices: dict[str, Choice] | None = None  # by column, until the query has been compiled
    copied: dict[str, str] = field(default_factory=dict)  # the types that the sink declares (`hosts/sink_types.py`)

    def take_layout(self, table: TableInput, layout: Mapping[str, Any]) -> None:
        """`layout` has the `delimiter`, `names` and `decimals` that were detected in a CSV file."""
        dialect = table.origin.form.dialect if isinstance(table.origin, Source) else None
        if dialect and dialect.decimal in (None, 'auto') and (layout['decimals'] or layout['delimiter'][0] == ';'):
            self.decimals = [layout['names'][place] for place in layout['decimals']]
        if detects_decimals(table):
            self.commas = {}

    @property
    def are_commas_usual(self) -> bool | None:
        """As in `Guesses`."""
        return None if self.commas is None else self.decimals is not None

    def detect_maps(self, node: Query, table: TableInput, data: bytes) -> None:
        """Call this before `sample`. Objects whose keys are data are values too."""
        is_free = self.form == ROWS and not (self.is_csv or table.key or table.clock)
        if is_free and isinstance(table.origin, Source) and table.origin.form.takes_values and not self.has_values:
            self.has_values = are_maps(data, node.text)

    def sample(
        self,
        data: bytes,
        declared: Mapping[str, str],
        spelling: Spelling | None = None,
        sql: str = '',
        given: DataType = NOT_GIVEN,
        is_whole: bool = False,
    ) -> None:
        """Infer the columns that are not declared from what `rows_of` has made of some records, for the query `sql`."""
        data = as_column(data) if self.has_values else data if self.form == ROWS else current_rows(data)
        if not data and not declared:
            return
        if self.commas is not None:
            data, self.commas = with_points(data, self.decimals is not None)
        if self.decimals is not None:
            self.ambiguous = ambiguous_columns(data, [*self.decimals, *(self.commas or ())])
        layout = CSV_OBJECTS if self.is_csv else JSON_LINES
        inferred, doubts = infer_columns(data, layout, self.spelling(spelling or {}), given) if data else ({}, {})
        if self.is_csv:
            check_header(list(inferred))
        if maps := [name for name, kind in inferred.items() if 'map<' in kind and name not in declared]:
            structs, struct_doubts = infer_columns(data, layout, self.spelling(spelling or {}), given, FIELDS_MAX)
            for name in (name for name in maps if structs[name] != inferred[name]):
                is_picked = bool(sql) and reads_only_members(sql, name, inferred[name])
                other = Choice(structs[name], _doubts_of(name, struct_doubts), 'never' if is_picked else 'always')
                # A struct would drop the keys that the sample lacks, and give each object those of the others.
                if is_picked or (has_known_keys(data, name, is_whole) and not _LISTS_KEYS.search(sql)):
                    own = Choice(inferred[name], _doubts_of(name, doubts), other.shows)
                    doubts = {path: one for path, one in doubts.items() if path not in own.doubts} | other.doubts
                    inferred[name], other = other.kind, own
                self.choices = {**(self.choices or {}), name: other}
        self.doubts = {path: one for path, one in doubts.items() if column_of_path(path) not in declared}
        self.columns, self.empty = {**inferred, **declared}, [path for path, one in self.doubts.items() if not one]
        # SQLite does not enforce its types, and a later message may have another schema.
        self.is_inferred, self.guessed = True, list(self.columns)
        if not self.is_csv:
            self._add_named_members(data, {name: one for name, one in inferred.items() if name not in declared}, sql)
        self.widen(self.wider)

    @deep_recursion()
    def _add_named_members(self, data: bytes, inferred: Mapping[str, str], sql: str) -> None:
        assert self.columns is not None
        objects = named_objects(data, inferred, self.empty, sql)
        self.named = list(dict.fromkeys(path[0] for path in objects))
        for name in self.named:
            kind = with_members(parse_type(inferred[name]), objects, (name,))
            self.columns[name] = format_type(with_text_for_null(kind))
            self.doubts.update(dict.fromkeys(null_paths(kind, name), ''))
        for path in objects:
            self.doubts.pop(PATH_SEPARATOR.join(path), None)
        self.empty = [path for path, one in self.doubts.items() if not one]

    def widen(self, columns: Mapping[str, str]) -> None:
        """Give some columns these types, now or once there is a sample. A column may be new, or have had no value."""
        self.wider = {**self.wider, **columns}
        self.choices = {name: other for name, other in (self.choices or {}).items() if name not in columns} or None
        columns = {name: kind for name, kind in columns.items() if not kind.startswith(REQUEST)}
        for name, kind in columns.items():
            had = {kind, (self.columns or {}).get(name, kind), *self.tried.get(name, ())}
            self.tried = {**self.tried, name: sorted(had - {'string'})}  # an empty column may have to return to text
        if self.columns is not None:
            if commas := {name: kind for name, kind in columns.items() if kind in COMMA_KINDS}:
                self.commas = {**(self.commas or {}), **commas}
                columns.update((name, type_with(kind)) for name, kind in commas.items())
            types = {name: parse_type(kind) for name, kind in columns.items()}
            self.columns = {**self.columns, **{name: format_type(with_text_for_null(types[name])) for name in types}}
            self.guessed = list(dict.fromkeys([*self.guessed, *columns]))
            self.doubts = {path: one for path, one in self.doubts.items() if column_of_path(path) not in columns}
            empty = [path for name, kind in types.items() for path in null_paths(kind, name)]
            self.empty = [path for path in self.empty if path in self.doubts] + empty
            self.doubts.update(dict.fromkeys(empty, ''))

    def extended_by(self, edited: Schema) -> Schema:
        """A copy with what the job has decided for an edited query: the types of its sink, and further columns."""
        schema = replace(self, copied=edited.copied)
        if self.columns is not None:
            schema.widen({name: kind for name, kind in (edited.columns or {}).items() if name not in self.columns})
        return schema

    def spelling(self, declared: Spelling) -> Spelling:
        return {**declared, 'ambiguous': self.ambiguous} if self.ambiguous else declared

    def take_header(self, names: Sequence[str]) -> None:
        """The table is a CSV file without rows."""
        self.columns, self.doubts = dict.fromkeys(names, 'string'), dict.fromkeys(names, '')

    def follow(self, plan: Plan) -> None:
        """The table is the result of another query."""
        self.columns = dict(plan.columns)
        self.meanings = {column: asdict(one) for column, one in plan.meanings.items()}
        if not plan.append_only:
            key = [] if plan.may_repeat_nulls else list(plan.key or ())
            # Earlier releases stored a key without this, and their plans reject nulls in it.
            self.has_old_rows = self.has_old_rows or not (self.key and key)
            self.form, self.key = CHANGES, key


def _doubts_of(column: str, doubts: Mapping[str, str]) -> dict[str, str]:
    return {path: example for path, example in doubts.items() if column_of_path(path) == column}


@dataclass(frozen=True)
class Origin:
    """What a job keeps of the earlier revisions of a query (`edits.py`).

    Attributes:
        binding: The encoded one with which the log began.
        signature: That of all its entries.
        dropped: By the name of a view or an output, the last revision that has dropped its state.
        columns: By table, the columns that any of them has read, with their types.
    """

    binding: str
    signature: str
    dropped: dict[str, int]
    columns: dict[str, dict[str, str]]


@dataclass
class Binding:
    """A schema for each table, and the plan once all are known.

    Attributes:
        untyped: The query's `untyped_digest`.
        generation: How often its state has been converted to wider types or another plan.
        sinks: What the engine has said about the sinks, for a plan that is compiled later (`result_form.py`).
        revision: How often the query has been edited while it ran. The job's binding then has an `origin`.
        handover: While earlier revisions finish their windows. `plan` is then the one that it has combined.
        lateness: In microseconds, for the tables with a clock of their own. It only serves to describe an edit.
    """

    schemas: list[Schema]
    plan: Plan | None = None
    untyped: str = ''
    generation: int = 0
    sinks: Mapping[str, Any] | None = None
    revision: int = 0
    origin: Origin | None = None
    handover: Handover | None = None
    lateness: Mapping[str, int] = field(default_factory=dict)

    @property
    def keeps_rows(self) -> bool:
        """Whether its job gives plain rows where it could give changes. One release always did, and stored no sinks."""
        return self.sinks is None if self.plan is None else has_final_rows(self.plan)

    def signature(self, digest: str) -> str:
        """That of its state. `digest` is the query's."""
        if self.origin is not None:
            return self.origin.signature
        return f'the query {self.plan.fingerprint if self.plan else digest}'

    def with_handover(self, handover: Handover) -> Binding:
        return replace(self, plan=handover.combined(), handover=None if handover.is_over else handover)

    def with_plan(self, plan: Plan) -> Binding:
        """The next generation, in which the query itself has this plan. Raises SqlError."""
        handover = replace(self.handover, plan=plan) if self.handover else Handover(plan)
        return replace(self, generation=self.generation + 1).with_handover(handover)

    def has_schemas(self, schemas: Sequence[Schema]) -> bool:
        """The order of the columns counts, because it is that of `SELECT *`."""
        return json.dumps([*map(vars, self.schemas)]) == json.dumps([*map(vars, schemas)])

    def encode(self) -> str:
        """As text, because JavaScript would reorder the names of columns that look like numbers."""
        schemas = [dict(vars(one)) for one in self.schemas]
        # Earlier releases ignore a further member here, but not in a schema.
        guesses = [{name: one.pop(name) for name in _LATER_MEMBERS} for one in schemas]
        for schema, later in zip(schemas, guesses):
            members = {name: schema.pop(name) for name in _OPTIONAL_MEMBERS}
            later.update((name, one) for name, one in members.items() if one is not getattr(Schema, name))
        copied = [one.pop('copied') for one in schemas]
        data = {**vars(self), 'schemas': schemas, 'plan': self.plan and self.plan.to_json(), 'guesses': guesses}
        if self.sinks is None:
            del data['sinks']
        data.update(origin=self.origin and vars(self.origin), handover=self.handover and self.handover.to_json())
        for name in ('revision', 'origin', 'handover', 'lateness'):  # these are stored only if they are set
            if not data[name]:
                del data[name]
        if any(copied):
            data['copied'] = copied
        return b64encode(zlib.compress(json.dumps(data).encode())).decode()

    @staticmethod
    def decode(text: str) -> Binding:
        data = json.loads(zlib.decompress(b64decode(text)))
        # Earlier releases stored only whether the columns are from a sample.
        sampled = [{'guessed': list(one['columns'] or ()) if one['is_inferred'] else []} for one in data['schemas']]
        guesses = data.get('guesses') or sampled
        schemas = [Schema(**one, **guessed) for one, guessed in zip(data['schemas'], guesses)]
        for schema in schemas:
            schema.choices = schema.choices and {name: Choice(*other) for name, other in schema.choices.items()}
        for schema, copied in zip(schemas, data.get('copied', ())):
            schema.copied = copied
        optional = ('untyped', 'generation', 'sinks', 'revision', 'lateness')
        others = {name: data[name] for name in optional if name in data}
        if 'guesses' not in data and not data['plan']:
            others['sinks'] = {}  # that release gave changes
        if 'origin' in data:
            others['origin'] = Origin(**data['origin'])
        if 'handover' in data:
            others['handover'] = Handover.from_json(data['handover'])
        plan = data['plan'] and Plan.from_json(data['plan'])
        if plan and 'guesses' not in data:
            _distrust_numbers(schemas, plan)
        return Binding(schemas, plan, **others)


def type_with(kind: str) -> str:
    """The type that one of `COMMA_KINDS` stands for. Any other is returned as it is."""
    return 'string' if kind == COMMAS_IN_TEXT else 'double' if kind in COMMA_KINDS else kind


def _distrust_numbers(schemas: Sequence[Schema], plan: Plan) -> None:
    """Earlier releases took the types of a folder's first Parquet file for declared, and cast other files to them."""
    for schema, table in zip(schemas, plan.inputs):
        if schema.columns and schema.form == ROWS and not schema.is_inferred:
            own = [name for name, kind in table.columns.items() if kind == schema.columns.get(name)]
            schema.guessed = table.inferred = [name for name in own if _NUMBERS.fullmatch(table.columns[name])]


def compile_known(node: Query, schemas: Sequence[Schema]) -> Plan | None:
    """The plan, if it does not depend on columns that are still unknown. Raises SqlError."""
    unknown = [table for table, schema in zip(node.tables, schemas) if schema.columns is None]
    if not unknown:
        return compile_final(node, schemas)
    if not all(table.types or node.types for table in unknown):
        return None
    try:
        probe = _compile(node, schemas, {UNDECLARED: 'string'})
    except SqlError:
        return None  # if the query is at fault, the error returns once the columns are known
    return None if any(UNDECLARED in columns for columns in probe.used.values()) else _compile(node, schemas, {})


def compile_final(node: Query, schemas: Sequence[Schema], like: Plan | None = None) -> Plan:
    """A table without a sample has only the columns in `types=`. `like` is the running plan. Raises SqlError."""
    tables = list(zip(node.tables, schemas))
    for name in node.types:
        if not any(_column_of(name, table, schema) for table, schema in tables):
            listed = ', '.join(dict.fromkeys(column for one in tables for column in _columns(node, *one)))
            sampled = [default_alias(table.name) for table, schema in tables if schema.columns]
            remedy = f' If only later rows have it, name its table too, as in {sampled[0]}.{name}.' if sampled else ''
            raise SqlError(
                f'a type is declared for {name}, but no table has that column. The columns are: {listed}.{remedy}'
            )
    plan = _compile(node, schemas, {}, like)
    for table, schema in tables:
        for name in declared_types(node, table, schema):
            if schema.columns is not None and name not in (*schema.columns, *plan.used[table.name]):
                problem = f'{table.name} has no such column, and the query does not read it'
                raise SqlError(f'a type is declared for {name}, but {problem}. Check the spelling.')
    return plan


def detects_decimals(table: TableInput) -> bool:
    dialect = table.origin.form.dialect if isinstance(table.origin, Source) else None
    return dialect is not None and dialect.decimal == 'auto'


def guessed_columns(node: Query, table: TableInput, schema: Schema) -> set[str]:
    """The columns that may widen. Those whose types the user has declared do not."""
    return set(schema.guessed).difference(declared_types(node, table, schema))


def types_of_unguessed(node: Query, stored: Binding) -> dict[str, str]:
    """The shared declarations, without those for columns whose types the stored plan has guessed."""
    inferred = {one.name: one.inferred for one in stored.plan.inputs} if stored.plan else {}
    tables = list(zip(node.tables, stored.schemas))
    return {
        name: kind
        for name, kind in node.types.items()
        if not any(_column_of(name, table, schema) in inferred.get(table.name, ()) for table, schema in tables)
    }


def _columns(node: Query, table: TableInput, schema: Schema) -> dict[str, str]:
    own, declared = schema.columns or {}, declared_types(node, table, schema)
    return {**own, **{name: _with_encoding(kind, own.get(name, '')) for name, kind in declared.items()}}


def _with_encoding(declared: str, own: str) -> str:
    """INTERVAL and BLOB name neither the unit in which the source counts a duration, nor how it spells bytes."""
    is_encoded = 'duration(' in own or 'binary(' in own
    return own if is_encoded and sql_type(own) == sql_type(declared) else declared


def declared_types(node: Query, table: TableInput, schema: Schema) -> dict[str, str]:
    """Those that the user has given to columns of the table, or to the columns that they are copied into."""
    copied = {name: 'string' if kind == DIGITS else kind for name, kind in schema.copied.items()}
    shared = {column: kind for name, kind in node.types.items() if (column := _column_of(name, table, schema))}
    return {**copied, **shared, **{_spelled(name, schema) or name: kind for name, kind in table.types.items()}}


def _column_of(name: str, table: TableInput, schema: Schema) -> str | None:
    """The column that COLUMN or TABLE.COLUMN means in this table. The latter adds one that the sample lacks."""
    if found := _spelled(name, schema):
        return found
    for prefix in (f'{table.name}.', f'{default_alias(table.name)}.'):
        if name.startswith(prefix):
            column = name.removeprefix(prefix)
            return _spelled(column, schema) or column
    return name if schema.columns is None else None


def _spelled(name: str, schema: Schema) -> str | None:
    """As in SQL, the case of a name need not match."""
    columns = schema.columns or {}
    return name if name in columns else next((one for one in columns if one.lower() == name.lower()), None)


def tables_of(node: Query, schemas: Sequence[Schema], extra: dict[str, str] | None = None) -> dict[str, Table]:
    """The tables as the compiler gets them. Those without a sample also have the columns `extra`."""
    return {table.name: _table(node, table, schema, extra or {}) for table, schema in zip(node.tables, schemas)}


def _compile(node: Query, schemas: Sequence[Schema], extra: dict[str, str], like: Plan | None = None) -> Plan:
    tables = tables_of(node, schemas, extra)
    arguments = node.text, tables, node.python_functions, node.time_zone, like
    plan = compile_in_form(node, lambda prefers_changes: compile_query(*arguments, prefers_changes), like is not None)
    if any(schema.followed for schema in schemas):
        check_form(node, plan)
    clocked = {table.name for table in node.tables if table.has_own_clock}
    for one in plan.inputs:
        if one.name in clocked:
            one.late = None
    return plan


def _table(node: Query, table: TableInput, schema: Schema, extra: dict[str, str]) -> Table:
    columns = {**_columns(node, table, schema), **(extra if schema.columns is None else {})}
    key = tuple(_spelled(name, schema) or name for name in table.key or schema.key)
    changing = schema.form != ROWS or bool(table.key)
    if table.takes_inserts and changing and schema.form != CHANGES:
        raise SqlError(f'inserts := true needs changes, but the records of {table.name} replace rows. Remove its key.')
    if changing and not (key or schema.has_old_rows or table.takes_inserts):
        remedy = f'Add one, or name unique columns with {OPTIONS["keys"]}.'
        raise SqlError(f'{table.name} changes, but has no primary key. {remedy}')
    declared = declared_types(node, table, schema)
    inferred = tuple(name for name in columns if name not in declared)
    commas, lists = _comma_columns(schema, declared)
    spelling = schema.spelling(table.spelling).copy()
    if schema.commas is not None:
        unsure = [name for name in commas if schema.commas[name] == COMMAS_IN_TEXT and not schema.are_commas_usual]
        spelling.update({'commas': commas, 'cast': [], 'unsure': unsure})
    if digits := [name for name, kind in schema.copied.items() if kind == DIGITS and columns[name] == 'string']:
        spelling['digits'] = digits
    found = Table(
        {**columns, **dict.fromkeys(lists, 'string')},
        followed=schema.followed,
        key=key,
        changing=changing,
        has_null_keys=schema.has_old_rows and bool(schema.key) and not table.key,
        time=table.time if not changing and columns.get(table.time or '') in TIME_TYPES else None,
        inferred=inferred if schema.is_inferred else tuple(one for one in inferred if _may_round(schema, one)),
        doubts={path: one for path, one in schema.doubts.items() if column_of_path(path) in inferred},
        is_open=schema.columns is not None,
        filename=schema.filename,
        spelling=spelling,
        lists={name: columns[name] for name in lists},
        meanings=_meanings(schema, columns, inferred),
        is_versioned=schema.is_versioned,
        database=schema.database,
        has_commits=schema.database is not None and table.is_direct,
        is_sequential=schema.is_sequential,
    )
    return found.as_inserts(SKIP) if table.takes_inserts and changing else found


def _meanings(schema: Schema, columns: Mapping[str, str], inferred: Sequence[str]) -> dict[str, Meaning]:
    """A declared type takes the place of a meaning."""
    meanings = {}
    for name, fields in schema.meanings.items():
        meaning = Meaning.from_json(fields)
        if name in inferred:
            meanings[name] = meaning.of_column(columns[name]).widened(schema.wider.get(name))
        elif meaning.is_marked and name in columns:
            meanings.update(json_meanings({name: columns[name]}))
    return meanings


def _comma_columns(schema: Schema, declared: Mapping[str, str]) -> tuple[list[str], list[str]]:
    """Those that are read with decimal commas, and those for which the query decides that."""
    commas, lists = list[str](), list[str]()
    for name, kind in (schema.commas or {}).items():
        if kind == COMMAS_IN_TEXT:
            commas.append(name)
        elif name not in declared:
            (commas if kind == COMMAS else lists).append(name)
        elif kind in (COMMAS, COMMAS_OR_LISTS) and is_number(parse_type(declared[name])):
            commas.append(name)
    return commas, lists


def _may_round(schema: Schema, name: str) -> bool:
    """Whether a cast could bend the values of another Parquet file, such as 007. Avro's rules promote numbers."""
    kind = (schema.columns or {}).get(name, '')
    return schema.schema_id is None and name in schema.guessed and ('double' in kind or bool(_NUMBERS.fullmatch(kind)))


def summary_of(plan: Plan, names: Sequence[str] = ()) -> dict[str, Any]:
    """What the engine reads of a plan (`src/job/queries.ts`). `names` are those of its outputs, if it has several."""
    outputs = [
        {
            'name': name,
            'columns': list(one.columns),
            'types': list(one.columns.values()),
            'key': one.key,
            'appendOnly': one.append_only,
            **({'isKeyOptional': True} if one.is_key_optional else {}),
            **({'isMaintained': True} if one.is_maintained else {}),
        }
        for name, one in zip(names, plan.each_output())
    ]
    return {
        'version': plan.version,
        'fingerprint': plan.fingerprint,
        'columns': list(plan.columns),
        'types': list(plan.columns.values()),
        'key': plan.key,
        'appendOnly': plan.append_only,
        'operators': [vars(one) for one in plan.operators],
        'warnings': plan.warnings,
        **({'isKeyOptional': True} if plan.is_key_optional else {}),
        **({'isMaintained': True} if plan.is_maintained else {}),
        **({'hasNullKeys': True} if any(one.has_null_keys for one in plan.inputs) else {}),
        **({'mayRepeatNulls': True} if plan.may_repeat_nulls else {}),
        **({'outputs': outputs} if plan.outputs else {}),
    }
