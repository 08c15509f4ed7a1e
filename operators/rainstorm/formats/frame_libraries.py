"""What `frames.py` needs from pandas, Polars and Arrow. Each library is imported when it is first used."""

from __future__ import annotations

import io

from .cells import DIGITS_MAX
from .columns import Huge, Schema
from .frames import Frames
from .json_frames import arrow_columns, polars_columns

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

    from .json_frames import Columns

_TOO_MANY_FIELDS = 'a row has more fields than the header'


class PandasFrames(Frames):
    """NumPy's types, as most code expects. Whole numbers with gaps get a nullable type, because floats would round."""

    _DTYPES: dict[Any, str] = {str: 'string', int: 'int64', float: 'float64', bool: 'bool', Huge: 'O', None: 'Int64'}
    _NULLABLE: dict[Any, str] = {**_DTYPES, int: 'Int64', bool: 'boolean'}

    def read_csv(self, data: bytes, names: Sequence[str], delimiter: str, native: dict[str, type]) -> dict[str, Any]:
        import pandas

        options = {'keep_default_na': False, 'na_values': [''], 'low_memory': False}
        frame = pandas.read_csv(io.BytesIO(data), names=list(names), sep=delimiter, dtype='string', **options)
        if not isinstance(frame.index, pandas.RangeIndex):
            raise ValueError(_TOO_MANY_FIELDS)
        return dict(frame.items())

    def present(self, column: Any) -> Any:
        return column.dropna() if column.hasnans else column

    def first(self, texts: Any) -> str:
        return str(texts.iloc[0])

    def count(self, texts: Any, pattern: str) -> int:
        return int(texts.str.fullmatch(f'(?:{pattern})').sum())

    def cast(self, texts: Any, kind: type) -> Any:
        """Python converts the text, because pandas may go through a float."""
        convert = (lambda text: text[0] in 'tT') if kind is bool else kind
        values = texts.to_numpy(object, na_value=None)
        if texts.hasnans or kind is bool:
            return self.column([None if text is None else convert(text) for text in values], kind)
        return values.astype(self._DTYPES[kind])

    def column(self, values: list[Any], kind: type | None) -> Any:
        import pandas

        dtypes = self._NULLABLE if kind in (int, bool) and None in values else self._DTYPES
        return pandas.Series(values, dtype=dtypes.get(kind))

    def frame(self, columns: dict[Any, Any]) -> Any:
        import pandas

        return pandas.DataFrame(columns)

    def slice(self, frame: Any, start: int, end: int) -> Any:
        return frame.iloc[start:end].reset_index(drop=True)

    def has_number_in_each_row(self, frame: Any) -> bool:
        return any(column.dtype.kind in 'iuf' and not column.hasnans for _, column in frame.items())


class PolarsFrames(Frames):
    native = int, float
    blank_csv = str

    def read_json(self, data: bytes) -> Columns | None:
        return polars_columns(data)

    def split_lines(self, text: memoryview) -> Any:
        import polars

        return polars.Series([str(text, 'utf-8')]).str.split('\n')[0]

    def read_csv(self, data: bytes, names: Sequence[str], delimiter: str, native: dict[str, type]) -> dict[str, Any]:
        import polars

        frame = polars.read_csv(
            data,
            has_header=False,
            new_columns=list(names),
            separator=delimiter,
            schema_overrides=native,
            infer_schema_length=0,
            null_values=[''] if b'"' in data else None,
        )
        if frame.width != len(names):
            raise ValueError(_TOO_MANY_FIELDS)
        columns = dict(zip(names, frame.get_columns()))
        for name, kind in native.items():
            if kind is float and columns[name].is_nan().any():
                columns[name] = columns[name].fill_nan(None)
        return columns

    def present(self, column: Any) -> Any:
        return column.drop_nulls() if column.null_count() else column

    def first(self, texts: Any) -> str:
        return str(texts[0])

    def count(self, texts: Any, pattern: str) -> int:
        return int(texts.str.contains(f'^(?:{pattern})$').sum())

    def cast(self, texts: Any, kind: type) -> Any:
        return texts.str.to_lowercase() == 'true' if kind is bool else texts.cast(kind)

    def column(self, values: list[Any], kind: type | None) -> Any:
        import polars

        if kind is Huge:
            return polars.Series(values, dtype=polars.Int128)
        return polars.Series(values, dtype=kind if kind in (str, int, float, bool) else None, strict=False)

    def frame(self, columns: dict[Any, Any]) -> Any:
        import polars

        return polars.DataFrame(columns)

    def has_number_in_each_row(self, frame: Any) -> bool:
        return any(column.dtype.is_numeric() and not column.null_count() for column in frame)


class ArrowFrames(Frames):
    _TYPES: dict[Any, str] = {str: 'string', int: 'int64', float: 'float64', bool: 'bool'}

    def read_json(self, data: bytes) -> Columns | None:
        return arrow_columns(data)

    def split_lines(self, text: memoryview) -> Any:
        import pyarrow.compute

        return pyarrow.compute.split_pattern(pyarrow.array([str(text, 'utf-8')]), '\n').flatten()

    def read_csv(self, data: bytes, names: Sequence[str], delimiter: str, native: dict[str, type]) -> dict[str, Any]:
        import pyarrow.csv

        table = pyarrow.csv.read_csv(
            io.BytesIO(data),
            pyarrow.csv.ReadOptions(column_names=list(names), block_size=len(data) + 1),
            pyarrow.csv.ParseOptions(delimiter=delimiter, newlines_in_values=True),
            pyarrow.csv.ConvertOptions(
                column_types=dict.fromkeys(names, 'string'), null_values=[''], strings_can_be_null=True
            ),
        )
        return dict(zip(names, table.columns))

    def present(self, column: Any) -> Any:
        return column.drop_null() if column.null_count else column

    def first(self, texts: Any) -> str:
        return str(texts[0].as_py())

    def count(self, texts: Any, pattern: str) -> int:
        import pyarrow.compute

        return int(pyarrow.compute.sum(pyarrow.compute.match_substring_regex(texts, f'^(?:{pattern})$')).as_py())

    def cast(self, texts: Any, kind: type) -> Any:
        return texts.cast(self._TYPES[kind])

    def column(self, values: list[Any], kind: type | None) -> Any:
        import pyarrow

        return pyarrow.array(values, pyarrow.decimal128(DIGITS_MAX, 0) if kind is Huge else self._TYPES.get(kind))

    def frame(self, columns: dict[Any, Any]) -> Any:
        import pyarrow

        return pyarrow.table(columns)

    def has_number_in_each_row(self, frame: Any) -> bool:
        return any(str(column.type) in ('int64', 'double') and not column.null_count for column in frame.columns)


def frames_for(library: str, step: str, types: Mapping[str, type]) -> Frames:
    """pandas keeps lists and dictionaries as they are, so only the others need their contents to be of one kind."""
    schema = Schema(step, types, checks_nested=library != 'pandas')
    return {'pandas': PandasFrames, 'polars': PolarsFrames, 'arrow': ArrowFrames}[library](schema)
