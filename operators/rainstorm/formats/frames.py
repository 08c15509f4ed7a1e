"""Converts between records and the frames of pandas, Polars and Arrow.

CSV and JSON text goes to the library's own parser. Only an empty CSV field is missing, so the country NA stays text,
and dates stay text too. A column with a number such as 01234 stays text, unless `types` says otherwise.
"""

from __future__ import annotations

import io

from .record import Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

_LEADING_ZERO = r'^0\d+$'


def _may_have_leading_zero(data: bytes, delimiter: str) -> bool:
    """Whether a field begins with a zero and another digit. A regular expression would take longer than parsing."""
    shape = (b'\n' + data).translate(bytes.maketrans(b'23456789"' + delimiter.encode(), b'11111111\n\n'))
    return b'\n00' in shape or b'\n01' in shape


class Frames:
    def __init__(self, types: Mapping[str, type]) -> None:
        self.types = dict(types)

    def of_csv(self, data: bytes, names: Sequence[str], delimiter: str) -> Any:
        if not self.types.keys() >= set(names) and _may_have_leading_zero(data, delimiter):
            self.types = {**dict.fromkeys(self._zero_padded(data, names, delimiter), str), **self.types}
        return self._read_csv(data, names, delimiter, {name: self.types[name] for name in names if name in self.types})

    def _zero_padded(self, data: bytes, names: Sequence[str], delimiter: str) -> list[str]:
        unknown = [name for name in names if name not in self.types]
        text = self._read_csv(data, names, delimiter, dict.fromkeys(names, str))
        return [name for name in unknown if self._matches(text[name], _LEADING_ZERO)]

    def _read_csv(self, data: bytes, names: Sequence[str], delimiter: str, types: Mapping[str, type]) -> Any:
        raise NotImplementedError

    def _matches(self, column: Any, pattern: str) -> bool:
        raise NotImplementedError

    def has_number_in_each_row(self, frame: Any) -> bool:
        """Whether some numeric column has no missing value."""
        raise NotImplementedError

    def of_json(self, data: bytes) -> Any:
        raise NotImplementedError

    def of_columns(self, columns: dict[str, list[Any]]) -> Any:
        raise NotImplementedError

    def of_records(self, records: Sequence[Any]) -> Any:
        for record in records:
            if not hasattr(record, 'keys'):
                raise TypeError(f'a frame needs records with fields, such as dictionaries, not {record!r}')
        names = dict.fromkeys(name for record in records for name in record.keys())
        return self.of_columns({name: [self._typed(name, record.get(name)) for record in records] for name in names})

    def _typed(self, name: str, value: Any) -> Any:
        kind = self.types.get(name)
        return value if kind is None or value is None else kind(value)

    def records_of(self, frame: Any) -> list[Any]:
        """The rows of any library's frame. A list is taken as it is."""
        if frame is None or isinstance(frame, list):
            return frame or []
        if hasattr(frame, 'to_dicts') or hasattr(frame, 'collect'):
            rows = (frame.collect() if hasattr(frame, 'collect') else frame).to_dicts()
        elif hasattr(frame, 'to_pylist') and hasattr(frame, 'schema'):
            rows = frame.to_pylist()
        elif hasattr(frame, 'columns') and hasattr(frame, 'notna'):
            frame = frame.reset_index() if any(name is not None for name in frame.index.names) else frame
            columns = [frame.iloc[:, at] for at in range(len(frame.columns))]
            values = [(one.astype(object).where(one.notna(), None) if one.hasnans else one).tolist() for one in columns]
            names = list(frame.columns)
            return [Record(zip(names, row)) for row in zip(*values)]
        else:
            raise TypeError(f'the function must return a DataFrame, a Table or a list, not {type(frame).__name__}')
        return list(map(Record, rows))


class PandasFrames(Frames):
    """Whole numbers with gaps get a nullable type, because floats would round large ids."""

    _DTYPES = {str: 'string', int: 'Int64', float: 'float64', bool: 'boolean'}

    def _read_csv(self, data: bytes, names: Sequence[str], delimiter: str, types: Mapping[str, type]) -> Any:
        import pandas

        frame = pandas.read_csv(
            io.BytesIO(data),
            names=list(names),
            sep=delimiter,
            dtype={name: self._DTYPES[kind] for name, kind in types.items()},
            keep_default_na=False,
            na_values=[''],
            float_precision='round_trip',
            dtype_backend='numpy_nullable',
            low_memory=False,
        )
        if not isinstance(frame.index, pandas.RangeIndex):
            raise ValueError('a row has more fields than the header')
        return self._plain(frame)

    def _plain(self, frame: Any) -> Any:
        """NumPy's types where no value is missing, and for floats, as most code expects."""
        for name in frame.columns:
            dtype = frame[name].dtype
            if hasattr(dtype, 'numpy_dtype') and (dtype.kind == 'f' or not frame[name].hasnans):
                frame[name] = frame[name].astype(dtype.numpy_dtype)
        return frame

    def _matches(self, column: Any, pattern: str) -> bool:
        return bool(column.str.contains(pattern).any())

    def has_number_in_each_row(self, frame: Any) -> bool:
        return any(column.dtype.kind in 'iuf' and not column.hasnans for _, column in frame.items())

    def of_json(self, data: bytes) -> Any:
        import pandas

        options = {'dtype': False, 'convert_dates': False, 'convert_axes': False, 'precise_float': True}
        frame = pandas.read_json(io.BytesIO(data), lines=True, **options).reset_index(drop=True)
        floats = frame.select_dtypes('float')
        if floats.isna().any().any() or (floats.abs() >= 2**53).any().any():
            raise ValueError('whole numbers may have become floats')
        return frame.astype({name: self._DTYPES[kind] for name, kind in self.types.items() if name in frame})

    def of_columns(self, columns: dict[str, list[Any]]) -> Any:
        import pandas

        def column(values: list[Any]) -> Any:
            return pandas.array(values) if set(map(type, values)) == {int, type(None)} else values

        return pandas.DataFrame({name: column(values) for name, values in columns.items()})


class PolarsFrames(Frames):
    def _read_csv(self, data: bytes, names: Sequence[str], delimiter: str, types: Mapping[str, type]) -> Any:
        import polars

        frame = polars.read_csv(
            data,
            has_header=False,
            new_columns=list(names),
            separator=delimiter,
            schema_overrides=dict(types),
            infer_schema_length=0 if len(types) == len(names) else None,
        )
        if frame.width != len(names):
            raise ValueError('a row has more fields than the header')
        return frame

    def _matches(self, column: Any, pattern: str) -> bool:
        return bool(column.str.contains(pattern).any())

    def has_number_in_each_row(self, frame: Any) -> bool:
        return any(column.dtype.is_numeric() and not column.null_count() for column in frame)

    def of_json(self, data: bytes) -> Any:
        import polars

        frame = polars.read_ndjson(data, infer_schema_length=None)
        return frame.cast({name: kind for name, kind in self.types.items() if name in frame.columns})

    def of_columns(self, columns: dict[str, list[Any]]) -> Any:
        import polars

        return polars.DataFrame(columns, strict=False)


class ArrowFrames(Frames):
    _TYPES = {str: 'string', int: 'int64', float: 'float64', bool: 'bool'}

    def _read_csv(self, data: bytes, names: Sequence[str], delimiter: str, types: Mapping[str, type]) -> Any:
        import pyarrow.csv

        table = pyarrow.csv.read_csv(
            io.BytesIO(data),
            pyarrow.csv.ReadOptions(column_names=list(names), block_size=len(data) + 1),
            pyarrow.csv.ParseOptions(delimiter=delimiter, newlines_in_values=True),
            pyarrow.csv.ConvertOptions(
                column_types={name: self._TYPES[kind] for name, kind in types.items()},
                null_values=[''],
                strings_can_be_null=True,
            ),
        )
        dates = [field.name for field in table.schema if pyarrow.types.is_temporal(field.type)]
        if not dates:
            return table
        self.types.update(dict.fromkeys(dates, str))
        return self._read_csv(data, names, delimiter, {**types, **dict.fromkeys(dates, str)})

    def _matches(self, column: Any, pattern: str) -> bool:
        import pyarrow.compute

        return bool(pyarrow.compute.any(pyarrow.compute.match_substring_regex(column, pattern)).as_py())

    def has_number_in_each_row(self, frame: Any) -> bool:
        return any(str(column.type) in ('int64', 'double') and not column.null_count for column in frame.columns)

    def of_json(self, data: bytes) -> Any:
        import pyarrow.json

        def read(strings: Sequence[str]) -> Any:
            schema = pyarrow.schema([(name, 'string') for name in strings])
            blocks = pyarrow.json.ReadOptions(block_size=len(data) + 1)
            return pyarrow.json.read_json(io.BytesIO(data), blocks, pyarrow.json.ParseOptions(explicit_schema=schema))

        table = read(())
        dates = [field.name for field in table.schema if pyarrow.types.is_temporal(field.type)]
        table = read(dates).select(table.column_names) if dates else table
        if any('timestamp' in str(field.type) for field in table.schema):
            raise ValueError('a nested string was read as a time')
        kinds = [
            self._TYPES[self.types[field.name]] if field.name in self.types else field.type for field in table.schema
        ]
        return table.cast(pyarrow.schema(list(zip(table.column_names, kinds))))

    def of_columns(self, columns: dict[str, list[Any]]) -> Any:
        import pyarrow

        return pyarrow.table(columns)


def frames_for(library: str, types: Mapping[str, type]) -> Frames:
    return {'pandas': PandasFrames, 'polars': PolarsFrames, 'arrow': ArrowFrames}[library](types)
