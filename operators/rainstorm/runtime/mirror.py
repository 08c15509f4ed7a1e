"""Turns the changes of a table into the results of a sink with `apply=True`, and marks where transactions end.

1. Both work without state: each batch says whether it belongs to a transaction, and a marker ends that.
2. Directly after the source, a change is still text. Its row is passed on as it is, so no number is rounded.
3. A table keeps the large values that an update did not change. Those in the change were read later, and may be newer.
4. A change that fails on its way to a mirror ends the run. As a dead letter, it would leave the mirror different.
5. A batch in which PostgreSQL reports only whole new rows is not parsed: cutting off the envelopes leaves its results.
"""

from __future__ import annotations

import re
from functools import cached_property
from json import JSONDecoder, dumps

from .._changes import BEGIN, END, TRUNCATE, Delete, Moved, OldRow, Signal
from .._pieces import SourceValueError
from .._report import Place, cause_of, shown
from .._results import text_of
from ..formats.exact_json import record
from ..formats.values import Digits
from .chunk import TOGETHER, Chunk
from .context import UnsupportedError
from .debezium import DebeziumChanges
from .operator import Operator

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from typing import Any

    from ..graph.nodes import Sink, Source
    from .context import Context, Failure
    from .sinks import LineSink

_decoder = JSONDecoder(parse_float=Digits, parse_int=Digits)
_EXPECTED = "apply=True takes changes, which are dictionaries with 'op', 'before' and 'after'"
_NOTES = frozenset(('unchanged', 'jsonNulls', 'arrays', 'sqlTypes'))
_OLD_NOTES = {'jsonNulls': 'oldJsonNulls', 'arrays': 'oldArrays'}
_OPERATIONS = ('snapshot', 'insert', 'update', 'delete', 'truncate')
# The end of one change and the start of the next, as `changeJson` of the PostgreSQL source writes them.
_BETWEEN_NEW_ROWS = rb'\}\n\{"op":"(?:snapshot|insert|update)","before":null,"after":'


class Transactions(Operator):
    """Precedes a sink that takes whole transactions. `terms` are from `transactions` in the `open` frame."""

    only_reads = True

    def __init__(self, context: Context, node: Sink, sink: LineSink, terms: Mapping[str, bool]) -> None:
        super().__init__(context, node)
        self.name = f'before {sink.name}'
        self.sink = sink
        self.terms = terms
        self._upstream = context.graph.upstream(node)

    def push(self, side: int, chunk: Chunk) -> None:
        self.sink.push(side, chunk)

    def notify(self, index: int, notice: Mapping[str, Any]) -> None:
        """Call this before the records of a batch from input `index` whose notice has `transaction`."""
        if self.context.inputs[index].source in self._upstream:
            self.sink.push(0, Chunk(self.signals(notice)))

    def signals(self, notice: Mapping[str, Any]) -> list[Any]:
        return [END if notice['transaction'] == 'end' else BEGIN]

    def take_text(self, source: Source, data: bytes, count: int) -> bool:
        """Write a batch of the source that only this sink reads. False if its records must be pushed."""
        return False

    def take_copy(self, data: bytes, count: int, layout: Mapping[str, Any]) -> bool:
        """The same for a snapshot in the text of COPY."""
        return False

    def check(self, failure: Failure, operators: Sequence[Operator]) -> None:
        """Raise if `failure` must not become a dead letter."""


class Mirror(Transactions):
    @cached_property
    def _is_typed(self) -> bool:
        return any(source.form.typed for source in self.context.graph.sources if source in self._upstream)

    @cached_property
    def _is_keyless(self) -> bool:
        return bool(self.terms.get('isTable')) and not self.sink.key

    @cached_property
    def _debezium(self) -> DebeziumChanges:
        return DebeziumChanges(keeps_missing=bool(self.terms.get('isTable')))

    def check(self, failure: Failure, operators: Sequence[Operator]) -> None:
        if self._is_typed and isinstance(failure.error, SourceValueError):
            raise UnsupportedError(f'{failure.error}. A mirror leaves out no change') from None
        failed = failure.retry and failure.retry[0]
        if not self.context.is_retried and any(one.name == failed and one.node in self._upstream for one in operators):
            problem = f'{Place(failure).role} failed on {shown(failure.record)} ({cause_of(failure)})'
            raise UnsupportedError(f'{problem}, and a mirror leaves out no change') from failure.error

    def signals(self, notice: Mapping[str, Any]) -> list[Any]:
        self.sink.default_types = dumps(notice['types']) if 'types' in notice else ''
        is_replaced = notice['transaction'] == 'snapshot' and self.terms['replaces']
        return [BEGIN, TRUNCATE] if is_replaced else super().signals(notice)

    def take_text(self, source: Source, data: bytes, count: int) -> bool:
        """(5)"""
        is_postgres = (source.path or '').startswith(('postgres://', 'postgresql://'))
        if not (is_postgres and self.terms.get('isTable') and self.sink.key and self.sink.is_typed) or self._is_typed:
            return False
        if self.context.tap is not None or data.count(b'}}\n') != count:  # a change with notes ends with a list
            return False
        rows, found = re.subn(_BETWEEN_NEW_ROWS, b'\n', b'}\n' + data)
        labels = [dumps(name, ensure_ascii=False).encode() + b':' for name in self.sink.key]
        if found != count or any(rows.count(label) < count or label + b'null' in rows for label in labels):
            return False
        self.sink.write_lines(count, rows[1:-2] + b'\n', self.sink.default_types)
        return True

    def take_copy(self, data: bytes, count: int, layout: Mapping[str, Any]) -> bool:
        types = dict(layout['columns'])
        if self.sink.encoding != 'copy' or not types.keys() >= set(self.sink.key):
            return False
        for place, name in enumerate(types):
            null_cell = rb'\n(?:[^\t]*\t){%d}\\N' % place
            if name in self.sink.key and b'\\' in data and re.search(null_cell, b'\n' + data):
                return False  # `_key` reports it
        self.sink.write_lines(count, data, 'copy' + dumps(types))
        return True

    def push(self, side: int, chunk: Chunk) -> None:
        results: list[Any] = []
        picks: list[int] = []
        failed = []
        for index, change in enumerate(chunk.values):
            try:
                if self.context.is_retried:
                    raise ValueError('a mirror cannot retry a change, which could replace a later one; use --restart')
                found = self._of_text(change) if isinstance(change, str) else self._results(change)
            except ValueError as error:
                failed.append((index, error, change))
                continue
            results += found
            picks += [index] * len(found)
        if failed:
            self.report(chunk, failed, {0: 'apply=True'})
        if results:
            self.sink.push(side, chunk.derive(results, lambda: picks, TOGETHER))

    def _of_text(self, line: str) -> list[Any]:
        """(2)"""
        if line.strip() in ('', 'null'):
            return []
        change, texts = _members(line)
        if change.get('op') not in _OPERATIONS:
            return self._results(change)
        results = self._results(change, False)
        if isinstance(results[0], OldRow):
            notes = self._old_notes(change, False)
            start = f'{dumps(notes)[:-1]},' if notes else '{'
            results[0] = OldRow(start + texts['before'][1:])
        if change['op'] not in ('delete', 'truncate'):
            results[-1] = texts['after']
            if self.terms.get('isTable') and not _NOTES.isdisjoint(change):
                notes = self._exact(change, False)
                row = {name: dumps(note) for name, note in notes.items()} | _members(texts['after'])[1]
                kept = (item for item in row.items() if item[0] not in change.get('unchanged', ()))  # (3)
                results[-1] = '{' + ','.join(f'{dumps(name)}:{text}' for name, text in kept) + '}'
        return results

    def _results(self, change: Any, has_steps: bool = True) -> list[Any]:
        if not (isinstance(change, dict) and change.get('op') in _OPERATIONS):
            if (change := self._debezium.convert(change)) is None:
                return []
        if not isinstance(change, dict) or change.get('op') not in _OPERATIONS:
            raise ValueError(f"{_EXPECTED}; change the row in change['after'], and return the change")
        op = change['op']
        if self._is_typed:
            from ..formats.non_finite import with_names

            change = with_names(change, True)
        if op == 'truncate':
            if not (self.terms.get('isTable') and 'sqlTypes' in change):
                return [TRUNCATE]
            return [Signal(TRUNCATE.name, b'%s\t%s' % (TRUNCATE.code, dumps(change['sqlTypes']).encode()))]
        if self._is_keyless:
            before = change['before']
            olds: list[Any] = [OldRow({**self._old_notes(change, has_steps), **before})] if before else []
            return olds if op == 'delete' else [*olds, {**self._exact(change, has_steps), **change['after']}]
        if op == 'delete':
            return [Delete(self._key(change, 'before'))]
        key = self._key(change, 'after')
        old = self._key(change, 'before') if op == 'update' and change.get('before') is not None else key
        notes = self._exact(change, has_steps)
        row = {**notes, **change['after']} if notes else change['after']
        return [row] if old is key or text_of(old) == text_of(key) else [Moved(old), row]

    def _old_notes(self, change: Mapping[str, Any], has_steps: bool) -> dict[str, Any]:
        lists = {name: change[old] for name, old in _OLD_NOTES.items() if old in change}
        return self._exact({'after': change['before'], **lists}, has_steps)

    def _exact(self, change: Mapping[str, Any], has_steps: bool) -> dict[str, Any]:
        """The member that tells a table what JSON cannot express; see src/connectors/sql/batch-writer.ts."""
        if not (self.terms.get('isTable') and ('jsonNulls' in change or 'arrays' in change or 'sqlTypes' in change)):
            return {}
        row = change['after']
        arrays = {
            name: text
            for name, as_list, text in change.get('arrays', ())
            if not has_steps or text_of(row.get(name)) == text_of(record(as_list))  # no step has changed it
        }
        types = {'sqlTypes': change['sqlTypes']} if 'sqlTypes' in change else {}
        return {'$exact': {'jsonNulls': change.get('jsonNulls', []), 'arrays': arrays, **types}}

    def _key(self, change: Mapping[str, Any], side: str) -> dict[str, Any]:
        row = change.get(side)
        names: Sequence[Any] = self.sink.key
        for name in names:
            if not isinstance(row, dict) or row.get(name) is None:
                raise ValueError(
                    f"the key field '{name}' is missing or null in change['{side}']; keep the key in both 'before' and "
                    "'after', and name it with key= if a step renames it"
                )
        return {name: change[side][name] for name in names}


def _members(text: str) -> tuple[dict[str, Any], dict[str, str]]:
    """The members of a JSON object, as values and as they are written."""
    values, texts, at = {}, {}, _skip(text, 0, '{')
    while True:
        name, at = _decoder.raw_decode(text, at)
        start = _skip(text, at, ':')
        values[name], at = _decoder.raw_decode(text, start)
        texts[name] = text[start:at]
        if text[at : at + 1] != ',' and text[at:].strip() == '}':
            return values, texts
        at = _skip(text, at, ',')


def _skip(text: str, at: int, separator: str) -> int:
    """The index after `separator` and the white space around it."""
    while text[at : at + 1].isspace():
        at += 1
    if text[at : at + 1] != separator:
        raise ValueError(f'{_EXPECTED}, but this is no JSON object')
    at += 1
    while text[at : at + 1].isspace():
        at += 1
    return at
