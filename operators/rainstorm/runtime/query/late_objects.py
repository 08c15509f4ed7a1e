"""Decides what becomes of a text column or member when an object or array arrives in it after the sample.

In the sample, that value would have made it JSON. The first of these rules that applies decides:

1. It stays text if the query needs text. The object is then read as its JSON text, with a warning.
2. It also stays text if it fills a text column of a table or a Parquet file, whose strings would all get quotes.
3. It becomes JSON if the job can read its input again, or convert its state.
4. It stays text if the results would be spelled alike, as in a CSV file.
5. The value is refused. A followed query makes its row a dead letter, and a bounded one fails.
"""

from __future__ import annotations

from ..._warnings import warn
from ...formats.data_types import format_type, parse_type
from ...sql.api import PATH_SEPARATOR, NarrowTypes, index_of, with_members, with_nulls
from .empty_columns import EmptyColumns
from .result_form import TYPED

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from ...sql.api import Guesses, Uses

    Path = tuple[str, ...]


class LateObjects(EmptyColumns):
    def admit_objects(self, side: int, paths: Sequence[Path], guesses: Guesses) -> None:
        """Decides for these paths of a table, so that its batch can be tried again. May raise NarrowTypesError."""
        columns: dict[str, str] = {}
        changed = []
        for path in paths:
            name = path[0]
            known = parse_type(columns.get(name, self._types(side)[name]))
            with_json = format_type(with_members(with_nulls(known, name, guesses.empty), {path: ('json',)}, (name,)))
            uses = guesses.uses(known, path)
            is_allowed = not self._needs_text(side, path, uses) and with_json not in guesses.tried.get(name, ())
            if is_allowed and guesses.accepts(name, with_json) and self._needs_json(side, path, with_json, uses):
                columns[name] = with_json
                changed.append(path)
            else:
                self._keep_text(side, path, guesses)
        if not changed:
            return

        if not self._context.can_rebuild:
            wider = self._binding(side, columns)
            if self._is_convertible(wider, only_numbers=False) and self._state.convert(wider):  # (3)
                return
            # Without a key, a later delete could not tell that its row had been rejected.
            if guesses.rejects_unusable and not self._state.binding.schemas[side].has_old_rows:  # (5)
                guesses.mixed.refuse(changed)
                return
        found = NarrowTypes(columns, f'the column {".".join(changed[0])} has objects or arrays beside other values')
        present = self._declaration(side, {name: self._types(side)[name] for name in columns})
        advice = f'{self._advice(side, columns)}; to read them as text instead, resume with {present}'
        raise self._failure(side, found, advice, columns)

    def _needs_text(self, side: int, path: Path, uses: Uses) -> bool:
        """Rule 1. JSON's functions parse text, but would find no members in a JSON string."""
        if uses.as_text or uses.relies_on_spelling or uses.is_united:
            return True
        has_only_words = PATH_SEPARATOR.join(path) in self._state.binding.schemas[side].word_texts
        return uses.as_json and not has_only_words

    def _needs_json(self, side: int, path: Path, with_json: str, uses: Uses) -> bool:
        """Rules 2 and 4."""
        schema = self._state.binding.schemas[side]
        can_rebuild = self._context.can_rebuild
        if formats := self._formats_that_show(side, {path[0]: with_json}):
            if can_rebuild:
                return TYPED not in formats or PATH_SEPARATOR.join(path) not in schema.kept_texts
            return TYPED not in formats and formats != {'csv'}
        if uses.as_json or index_of(self._node.text).builds_json:
            return True
        return can_rebuild and not uses.may_need_text

    def _formats_that_show(self, side: int, columns: dict[str, str]) -> set[str]:
        """The formats of the outputs that would get other types."""
        binding = self._state.binding
        wider = self._binding(side, columns).plan
        assert binding.plan is not None and wider is not None
        formats = binding.schemas[side].output_formats
        outputs = list(zip(binding.plan.each_output(), wider.each_output()))
        if len(formats) != len(outputs):  # an earlier revision of the query is still running
            formats = [TYPED] * len(outputs)
        return {name for name, (before, after) in zip(formats, outputs) if before.columns != after.columns}

    def _keep_text(self, side: int, path: Path, guesses: Guesses) -> None:
        guesses.mixed.settled.add(path)
        table = self._node.tables[side].name
        name = '.'.join(path)
        warn(
            f'{table} {name} nested',
            f'{table}: an object or array in the column {name} is read as text, like the other values; '
            'declare the column as VARCHAR to confirm that, or as JSON',
        )
