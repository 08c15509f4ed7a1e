"""Finds a CSV row that a stray quote has joined with the following ones.

A file without quoting may have a value that begins with a quote. Everything up to the next quote then reads as one
field, in which each line has as many delimiters as a whole row. Delimiters other than tabs also occur in prose, so it
takes three such lines.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

# Two lines of an address may well have a comma each.
_PROSE_LINES_MIN = 3


def joined_lines(row: Sequence[Any]) -> int:
    """How many lines the row has, if each looks like a whole row with one of the usual delimiters; otherwise 0."""
    try:
        if '\n' not in ''.join(row):
            return 0
        fields = list(row)
    except TypeError:  # a field is missing, or has been converted
        fields = [field for field in row if isinstance(field, str)]
    if len(fields) < 2 or '\n' not in ''.join(fields):
        return 0
    for delimiter in '\t|;,':
        lines = delimiter.join(fields).split('\n')
        first, *others, last = (line.count(delimiter) for line in lines)
        # The last line also has the fields of partition folders.
        are_alike = 0 < first <= last and all(count == first for count in others)
        if not are_alike or last != len(row) - 1:
            continue
        if delimiter == '\t' or (len(lines) >= _PROSE_LINES_MIN and first == last):
            return len(lines)
    return 0


def stray_quote_problem(lines: int, option: str) -> str:
    """`option` is how the user would begin to set the quote, such as `quote=`."""
    return (
        f'a quoted field spans {lines} lines that each look like a row; '
        f"""read the file with csv(..., {option}'') if it does not quote its fields, or else with {option}'"'."""
    )


def may_have_stray_quote(data: bytes, delimiter: str, columns: int) -> bool:
    """False if `joined_lines` would be 0 for all of these rows, which use this delimiter."""
    import re  # every job loads this module, and few need `re`

    mark = re.escape(delimiter.encode())
    whole_row = b'(?:[^%b\n]*%b){%d}[^%b\n]*\n' % (mark, mark, columns - 1, mark)
    line_with_delimiter = b'[^\n]*%b' % mark
    next_line = line_with_delimiter if delimiter == '\t' else whole_row
    # A quote that may begin a field, and has no other after it on its line.
    open_quote = b'"(?<![^%b\n]")[^"\n]*\n' % mark
    return columns > 1 and re.search(open_quote + next_line, data) is not None
