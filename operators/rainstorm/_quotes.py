r"""Finds out about quotes that are written in another way than RFC 4180 has them, and reads them where that is certain.

1. `"5\" pipe"`: a backslash in front of a quote. Text cannot follow a closing quote, so an opening quote whose next one
   has a backslash in front and a letter behind tells it.
2. `a, "b, c"`: a blank in front of quotes, which end right in front of the next delimiter.

The rules are those of `src/records/quotes.ts`, and `doubled_rows` is that of `src/tuples/escaped-rows.ts`.
"""
from __future__ import annotations

import re

from ._encoding import Unreadable
from .formats.csv_text import rows_in
from .formats.header import usual_width

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

BACKSLASH = re.compile(r'\\(.)', re.DOTALL)


def doubled_quotes(text: str) -> str:
    """The text as RFC 4180 has it where backslashes stand in front of its quotes (1). A doubled backslash is kept."""
    return BACKSLASH.sub(lambda found: '""' if found[1] == '"' else found[0], text)


def doubled_rows(text: str, delimiter: str, final: bool) -> str:
    """The same for those rows alone that have text behind a closing quote otherwise, and none so: nobody has seen a backslash
    in front of a quote where the table begins."""
    between = re.escape(delimiter[0]) + r'\r\n'
    marker = re.compile(rf'\\"[^{between}]')
    found = marker.search(text)
    if found is None:
        return text
    blanks = ' *' if len(delimiter) > 1 else ''
    plain, escaped = (re.compile(rf'{blanks}(?:("{inside})(?:"([^{between}]*)|\Z)|[^{between}]*)', re.DOTALL) for inside in (
        r'[^"]*(?:""[^"]*)*', r'[^"\\]*(?:(?:""|\\(?:.|\Z))[^"\\]*)*'))
    parts, begin, done = [], 0, 0
    while found:
        end, is_open, has_behind, _ = row_at(text, begin, plain, delimiter)
        if found.start() < end and (final if is_open else has_behind):
            meant, is_open, has_behind, backslashes = row_at(text, begin, escaped, delimiter)
            if not has_behind and not (is_open and final):
                end = meant
                for place in backslashes:
                    parts += text[done:place], '"'
                    done = place + 1
        begin = end + 1
        if found.start() < begin:
            found = marker.search(text, begin)
    return ''.join((*parts, text[done:]))


def row_at(text: str, at: int, field: re.Pattern[str], delimiter: str) -> tuple[int, bool, bool, list[int]]:
    """Of the row at `at`: where it ends, whether a quote is left open, whether text follows a closing one, and the places of the
    backslashes in front of quotes."""
    has_behind, backslashes = False, []
    while found := field.match(text, at):
        at = found.end()
        if found[1] is not None:
            backslashes += [found.start(1) + each.start() for each in BACKSLASH.finditer(found[1]) if each[1] == '"']
            if found[2] is None:
                return at, True, has_behind, backslashes
            has_behind = has_behind or found[2] != ''
        if text[at:at + 1] != delimiter[0]:
            break
        at += 1
    return at, False, has_behind, backslashes


def has_backslashes(text: str, delimiter: str) -> bool | None:
    """Whether backslashes stand in front of quotes, and the table fits together when it is read so (1); None where nothing speaks
    for it or against it: then each row shows that."""
    doubled = doubled_quotes(text)
    rows, plain = rows_in(doubled, delimiter), rows_in(text, delimiter)
    if is_escaped(text, delimiter):
        return misfits(rows) <= misfits(plain) and not has_text_behind(doubled, delimiter)
    return misfits(rows) == 0 and len(rows) > len(plain) or None


def misfits(rows: Sequence[Sequence[str]]) -> int:
    width = usual_width(rows) if rows else 0
    return sum(len(row) != width for row in rows)


def is_escaped(text: str, delimiter: str) -> bool:
    between = re.escape(delimiter[0]) + r'\r\n'
    return re.search(rf'(?:^|[{between}]) *"[^"]*\\"[^"{between}]', text) is not None


def has_text_behind(text: str, delimiter: str) -> bool:
    """Whether text follows a closing quote, as it never does where all quotes are understood."""
    return any(behind for _, behind in quoted_fields(text, delimiter))


def has_blanks(text: str, delimiter: str) -> bool:
    """Whether blanks stand in front of quotes, all of which enclose a field (2)."""
    if not has_blank_and_quote(rows_in(text, delimiter)):
        return False
    ends = [behind for blanks, behind in quoted_fields(text, delimiter) if blanks]
    return bool(ends) and not any(ends)


def quoted_fields(text: str, delimiter: str) -> Iterator[tuple[str, str]]:
    """What stands in front of the opening quote and behind the closing one, for each field in quotes."""
    between = re.escape(delimiter[0]) + r'\r\n'
    field = rf'(?:\A|[{between}])(?:( *)"[^"]*(?:""[^"]*)*(?:"([^{between}]*)|\Z)|[^{between}]*)'
    for found in re.finditer(field, text):
        if found[1] is not None:
            yield found[1], found[2] or ''


def runaway_quote(text: str, delimiter: str) -> int | None:
    """The offset of an unclosed quote that runs into a quoted field of a later row (`isRunaway` in `src/tuples/table-row.ts`)."""
    between = re.escape(delimiter[0]) + r'\r\n'
    blanks = ' *' if len(delimiter) > 1 else ''
    for found in re.finditer(rf'(?<![^{between}]){blanks}"([^"]*(?:""[^"]*)*)(?:"([^{between} ])?|\Z)', text):
        if found[2] and ('\n' in found[1] or '\r' in found[1]):
            before = found[1] if delimiter[0] == ' ' else found[1].rstrip(' ')
            if before[-1] in (delimiter[0], '\r', '\n'):
                return found.start()
    return None


def has_blank_and_quote(rows: Sequence[Sequence[str]]) -> bool:
    return any(field[:1] == ' ' and field.lstrip(' ')[:1] == '"' for row in rows for field in row)


def check_unread_quotes(source: str, text: str, delimiter: str, is_declared: bool) -> None:
    """Refuses quotes that would be read as text although they may enclose a field. `is_declared`: the delimiter is."""
    if '\\"' in text and is_escaped(text, delimiter):
        raise Unreadable(f'cannot read {source}: some of its quotes are escaped with a backslash, and others are not; '
                         'write "" for each quote inside a quoted field')
    if not is_declared and len(delimiter) == 1 and any(blanks and not behind for blanks, behind in quoted_fields(text, delimiter)):
        raise Unreadable(f'cannot determine whether quotes after a space enclose a field of {source}; '
                         f"if so, set `delimiter` to {delimiter + ' '!r}, and to read them as text, to {delimiter!r}")
