"""The columns and key of one table of a query, apart from the user's options.

What a source declares comes first, then a sample. A table that has neither at submission, such as the output of a
Python step, is sampled from its first records, and the query is compiled then.

A *path* names a column or a nested member. A *doubt* marks a text path that may have been meant as another type: it is
an example such as '$1,200.50', or '' if the path has had no value.
"""

from __future__ import annotations

from typing import NamedTuple

from ..._dataclass import asdict, dataclass, field, replace
from ..._patterns import lazy_pattern
from ...formats.data_types import format_type, parse_type
from ...graph.nodes import Source
from ...graph.query import CHANGES, ROWS
from ...sql.api import (
    CODES,
    COMMA_KINDS,
    COMMAS_IN_TEXT,
    CSV_OBJECTS,
    FEW_NUMBERS,
    FIELDS_MAX,
    JSON_LINES,
    LATER_VALUE,
    NOT_GIVEN,
    NUMBER_KINDS,
    NUMBERS,
    PATH_SEPARATOR,
    REQUEST,
    SQLITE_NUMBERS,
    Narrowing,
    Plan,
    Spelling,
    Uses,
    ambiguous_columns,
    are_maps,
    as_column,
    column_of_path,
    deep_recursion,
    has_known_keys,
    index_of,
    infer_columns,
    is_number,
    named_objects,
    null_paths,
    ordered_kind,
    paths_to,
    type_at_path,
    with_members,
    with_points,
    with_text_for_null,
)
from .csv_checks import check_header
from .rows import current_rows
from .sampled_texts import sampled_orders, text_paths, word_paths

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence
    from typing import Any

    from ...formats.data_types import DataType
    from ...graph.query import Query, TableInput

SAMPLE_BYTES = 256 * 1024
# In `Schema.copied`: a number that is passed on as text, so that it keeps all its digits.
DIGITS = 'digits'
NUMBER_TYPES = lazy_pattern(r'(list<)*(u?int\d+|float|double|decimal\(([12]?\d|3[0-8]),\d+\))>*')


class Choice(NamedTuple):
    """Another type that a column could have, with the doubts that go with it (`type_choices.py`).

    `shows` says when the results reveal which type was taken: 'always', 'never', or 'in types' if their types differ.
    """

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
    doubts: dict[str, str] = field(default_factory=dict)  # by path
    is_csv: bool = False  # an empty field is null
    is_sqlite: bool = False  # any column may have words beside numbers
    is_partitioned: bool = False  # only the records of one key are in order
    is_log: bool = False  # as in `TableInput`
    # The columns with a decimal comma, if the user has not named them and the file has some, or has semicolons.
    decimals: list[str] | None = None
    ambiguous: list[str] = field(default_factory=list)  # the columns in which 1.200 may mean twelve hundred
    guessed: list[str] = field(default_factory=list)  # the columns whose types may widen
    wider: dict[str, str] = field(default_factory=dict)  # the types that values after the sample have needed
    tried: dict[str, list[str]] = field(default_factory=dict)  # the types that a column has had, and never gets again
    empty: list[str] = field(default_factory=list)  # the paths in `doubts` that take the type of their first values
    schema_id: int | None = None  # that of the columns in a schema registry
    filename: str | None = None  # as in `Table`
    has_values: bool = False  # each record is the value of the column `json`
    has_old_rows: bool = False  # an update or a delete comes with the whole old row, so the table needs no key
    # The `comma_kind` of each column with decimal commas that the reader leaves. None unless they are to be detected.
    commas: dict[str, str] | None = None
    named: list[str] = field(default_factory=list)  # the columns with members that only the query has named
    meanings: dict[str, dict[str, Any]] = field(default_factory=dict)  # the fields of each `Meaning`
    is_versioned: bool = False  # it is a lookup file that is read again after each change
    database: int | None = None  # as in `Table`; it is set only in a query with lookup(), or if `is_sequential`
    is_sequential: bool = False  # as in `Table`; it is set only for changes in timed()
    is_one_file: bool = False  # it is set only for keyed rows in timed() with an idle time
    choices: dict[str, Choice] | None = None  # by column, until the query has been compiled
    copied: dict[str, str] = field(default_factory=dict)  # the types that the sink declares (`hosts/sink_types.py`)
    loaded: list[str] = field(default_factory=list)  # the CSV columns that are only copied into tables
    quoted_nulls: list[str] = field(default_factory=list)  # never in `loaded`, because their file quotes every field
    # The columns whose types were inferred from their spelling, which later rows are checked for too.
    # A job of an earlier release has none, and keeps reading its values as it did.
    plain: list[str] = field(default_factory=list)
    # For `late_objects.py`:
    kept_texts: list[str] = field(default_factory=list)  # the paths that have text in the sample
    word_texts: list[str] = field(default_factory=list)  # the sampled text paths whose strings do not hold JSON
    output_formats: list[str] = field(default_factory=list)  # as `ResultReaders.formats` gives them
    # By path, the kind of times, and of numbers that have become text or JSON (`sql/read/ordered_values.py`).
    ordered: dict[str, str] = field(default_factory=dict)
    word_counts: dict[str, int] = field(default_factory=dict)  # how many different strings each sampled text path has
    # Until the query has been compiled: the sample, or what `usable_types.py` has found in it.
    sampled_lines: str = ''
    narrowings: list[Narrowing] = field(default_factory=list)
    floors: dict[str, list[str]] | None = None  # lower bounds on an earlier query's times (`passed_time.py`)

    def take_layout(self, table: TableInput, layout: Mapping[str, Any]) -> None:
        """`layout` has the `delimiter`, `names` and `decimals` that were detected in a CSV file."""
        dialect = table.origin.form.dialect if isinstance(table.origin, Source) else None
        if dialect and dialect.decimal in (None, 'auto') and (layout['decimals'] or layout['delimiter'][0] == ';'):
            self.decimals = [layout['names'][place] for place in layout['decimals']]
        if detects_decimals(table):
            self.commas = {}

    @property
    def are_commas_usual(self) -> bool | None:
        """Whether the file has semicolons or decimal commas. None unless decimal commas are to be detected."""
        return None if self.commas is None else self.decimals is not None

    def detect_maps(self, node: Query, table: TableInput, data: bytes) -> None:
        """Reads each record as one value if its keys are data instead of columns. Call this before `sample`."""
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
        if self.has_values:
            data = as_column(data)
        elif self.form != ROWS:
            data = current_rows(data)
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

        # A column with maps could also be read as structs. One type is used, and the other becomes its `Choice`.
        if maps := [name for name, kind in inferred.items() if 'map<' in kind and name not in declared]:
            structs, struct_doubts = infer_columns(data, layout, self.spelling(spelling or {}), given, FIELDS_MAX)
            for name in maps:
                if structs[name] == inferred[name]:
                    continue
                reads_by_name = (
                    bool(sql) and Uses(index_of(sql), (name,), parse_type(inferred[name])).reads_only_members
                )
                shows = 'never' if reads_by_name else 'always'
                as_map = Choice(inferred[name], _doubts_of(name, doubts), shows)
                as_struct = Choice(structs[name], _doubts_of(name, struct_doubts), shows)
                alternative = as_struct
                # In a struct, a string would be text, which JSON's functions fail to parse.
                parses_values = inferred[name] == 'map<string,json>' and index_of(sql).inspects_json
                if not parses_values and (reads_by_name or _is_struct_safe(data, name, is_whole, sql)):
                    inferred[name] = as_struct.kind
                    doubts = _doubts_outside([name], doubts) | as_struct.doubts
                    alternative = as_map
                self.choices = {**(self.choices or {}), name: alternative}

        self.doubts = _doubts_outside(declared, doubts)
        self._take_sampled_columns(data, inferred, declared, sql)

    def _take_sampled_columns(
        self, data: bytes, inferred: Mapping[str, str], declared: Mapping[str, str], sql: str
    ) -> None:
        self.columns = {**inferred, **declared}
        self.empty = _empty_paths(self.doubts)
        self.is_inferred = True
        self.plain = [] if declared else list(inferred)
        self.sampled_lines = '' if declared else data.decode(errors='replace')
        # Declared types count too: SQLite does not enforce its types, and a later message may have another schema.
        self.guessed = list(self.columns)
        undeclared = {name: kind for name, kind in inferred.items() if name not in declared}
        lines = data.decode(errors='replace') if self.is_sqlite else self.sampled_lines
        found = sampled_orders(lines, undeclared, self.doubts, self.is_csv)
        self.ordered = self._for_source(found.kinds)
        self.word_counts = found.word_counts if lines else {}
        if not self.is_csv:
            self.kept_texts = text_paths(undeclared, self.empty)
            self.word_texts = word_paths(self.sampled_lines, undeclared, sql)
            self._add_named_members(data, undeclared, sql)
        self.widen(self.wider)

    @deep_recursion()
    def _add_named_members(self, data: bytes, inferred: Mapping[str, str], sql: str) -> None:
        """Gives an object that is empty in the sample the members that the query names."""
        assert self.columns is not None
        objects = named_objects(data, inferred, self.empty, sql)
        self.named = list(dict.fromkeys(path[0] for path in objects))
        for name in self.named:
            kind = with_members(parse_type(inferred[name]), objects, (name,))
            self.columns[name] = format_type(with_text_for_null(kind))
            self.doubts.update(dict.fromkeys(null_paths(kind, name), ''))
        for path in objects:
            self.doubts.pop(PATH_SEPARATOR.join(path), None)
        self.empty = _empty_paths(self.doubts)

    def widen(self, columns: Mapping[str, str]) -> None:
        """Give some columns these types, now or once there is a sample. A column may be new, or have had no value."""
        self.wider = {**self.wider, **columns}
        self.choices = {name: other for name, other in (self.choices or {}).items() if name not in columns} or None
        with_numbers = [key.removesuffix(PATH_SEPARATOR) for key, kind in columns.items() if kind == FEW_NUMBERS]
        self.ordered = dict.fromkeys(with_numbers, FEW_NUMBERS) | self.ordered
        self.ordered |= {key.removesuffix(PATH_SEPARATOR): CODES for key, kind in columns.items() if kind == CODES}
        # A request changes how the query computes with a PostgreSQL value, but not the column's type.
        columns = {name: kind for name, kind in columns.items() if not kind.startswith((REQUEST, FEW_NUMBERS, CODES))}
        for name, kind in columns.items():
            had = {kind, *self.tried.get(name, ())}
            if name not in map(column_of_path, self.empty):  # text has only stood in for the type of an empty member
                had.add((self.columns or {}).get(name, kind))
            self.tried = {**self.tried, name: sorted(had - {'string'})}  # an empty column may have to return to text
        if self.columns is not None:  # otherwise `sample` calls this method again
            self._retype(columns)

    def _retype(self, columns: Mapping[str, str]) -> None:
        """Fields are replaced and never changed in place, because shallow copies of the schema share them."""
        assert self.columns is not None
        if commas := {name: kind for name, kind in columns.items() if kind in COMMA_KINDS}:
            self.commas = {**(self.commas or {}), **commas}
        new_types = {}
        still_empty: list[str] = []  # the members that have no value even in the new types
        unordered: list[str] = []  # the numbers and times that are text in the new types
        for name, kind in columns.items():
            parsed = parse_type(type_with(kind))
            new_types[name] = format_type(with_text_for_null(parsed))
            still_empty += null_paths(parsed, name)
            unordered += self._paths_losing_order(name, parsed)
            self.ordered = self.ordered_after(name, parsed)
        if self.plain:
            self.plain = [*self.plain, *(name for name in new_types if name not in self.columns)]
        self.columns = {**self.columns, **new_types}
        self.guessed = list(dict.fromkeys([*self.guessed, *columns]))
        self.doubts = _doubts_outside(columns, self.doubts)
        self.empty = [path for path in self.empty if path in self.doubts] + still_empty
        self.doubts.update(dict.fromkeys(still_empty, ''))
        self.doubts.update(dict.fromkeys(unordered, LATER_VALUE))
        if not self.is_csv:
            later_texts = text_paths({name: new_types[name] for name in self.mixable & set(new_types)}, self.ordered)
            self.word_counts = dict.fromkeys(sorted(later_texts), 0) | self.word_counts

    def _paths_losing_order(self, name: str, wider: DataType) -> list[str]:
        """The paths of a column at which numbers or times become text, in which 10 comes before 9."""
        present = parse_type((self.columns or {}).get(name, 'string'))
        found = []
        for path in paths_to(wider, 'string', (name,)):
            key = PATH_SEPARATOR.join(path)
            before = type_at_path(present, path[1:]) or ('string',)
            if is_number(before) or before[0].startswith(('date', 'time')) or self.doubts.get(key) == LATER_VALUE:
                found.append(key)
        return found

    def ordered_after(self, name: str, wider: DataType) -> dict[str, str]:
        """What `ordered` becomes when a column gets this type."""
        present = parse_type((self.columns or {}).get(name, 'string'))
        ordered = dict(self.ordered)
        for path in (*paths_to(wider, 'string', (name,)), *paths_to(wider, 'json', (name,))):
            before = type_at_path(present, path[1:]) or ('string',)
            if (kind := ordered_kind(before, self.is_csv)) and name in self.mixable:
                ordered.setdefault(PATH_SEPARATOR.join(path), kind)
        return self._for_source(ordered)

    def _for_source(self, kinds: dict[str, str]) -> dict[str, str]:
        """SQLite has its own order for numbers beside words, and compares times as text."""
        if not self.is_sqlite:
            return kinds
        numbers = {path: kind for path, kind in kinds.items() if kind in NUMBER_KINDS}
        return {path: SQLITE_NUMBERS if kind == NUMBERS else kind for path, kind in numbers.items()}

    @property
    def mixable(self) -> set[str]:
        """The columns that are checked for values of several kinds."""
        return set(self.guessed if self.is_sqlite else self.plain)

    def extended_by(self, edited: Schema) -> Schema:
        """A copy with what the job has decided for an edited query: the types of its sink, and further columns."""
        schema = replace(self, copied=edited.copied, loaded=edited.loaded)
        if self.columns is not None:
            schema.widen({name: kind for name, kind in (edited.columns or {}).items() if name not in self.columns})
        return schema

    def spelling(self, declared: Spelling) -> Spelling:
        return {**declared, 'ambiguous': self.ambiguous} if self.ambiguous else declared

    def take_header(self, names: Sequence[str]) -> None:
        """The table is a CSV file without rows."""
        self.columns = dict.fromkeys(names, 'string')
        self.doubts = dict.fromkeys(names, '')

    def follow(self, plan: Plan) -> None:
        """The table is the result of another query."""
        self.columns = dict(plan.columns)
        self.meanings = {column: asdict(meaning) for column, meaning in plan.meanings.items()}
        self.floors = {name: [bound for _, bound in bounds] for name, bounds in plan.floors.items()} or None
        if not plan.append_only:
            key = [] if plan.may_repeat_nulls else list(plan.key or ())
            # Earlier releases stored a key without this, and their plans reject nulls in it.
            self.has_old_rows = self.has_old_rows or not (self.key and key)
            self.form = CHANGES
            self.key = key


def _is_struct_safe(sample: bytes, column: str, is_whole: bool, sql: str) -> bool:
    """A struct would drop the keys that the sample lacks, and give each object the keys of the others."""
    return has_known_keys(sample, column, is_whole) and not index_of(sql).lists_keys


def _doubts_of(column: str, doubts: Mapping[str, str]) -> dict[str, str]:
    return {path: example for path, example in doubts.items() if column_of_path(path) == column}


def _doubts_outside(columns: Collection[str], doubts: Mapping[str, str]) -> dict[str, str]:
    return {path: example for path, example in doubts.items() if column_of_path(path) not in columns}


def _empty_paths(doubts: Mapping[str, str]) -> list[str]:
    """A doubt without an example is about a column or member that has had no value."""
    return [path for path, example in doubts.items() if not example]


def type_with(kind: str) -> str:
    """The type that one of `COMMA_KINDS` stands for. Any other is returned as it is."""
    if kind == COMMAS_IN_TEXT:
        return 'string'
    return 'double' if kind in COMMA_KINDS else kind


def detects_decimals(table: TableInput) -> bool:
    dialect = table.origin.form.dialect if isinstance(table.origin, Source) else None
    return dialect is not None and dialect.decimal == 'auto'
