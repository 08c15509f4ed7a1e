"""Recognizes a job that would read its own output as a history, and so archive the same rows again."""

from __future__ import annotations

from os.path import abspath

OWN_HISTORY = (
    'the job would write its history into the same archive again; run the new metric as a second job beside this one: '
    'move it to a file with the same source and the history, but without the archive as an output, '
    'and start that with `rainstorm run FILE --follow` (see `rainstorm help backfills`)'
)


def is_within(history: str, output: str) -> bool:
    """For paths or URLs. Also true for a partition or a pattern, such as `archive/*/*.parquet`."""
    return _folder(history).startswith(_folder(output))


def _folder(path: str) -> str:
    """A path or URL without its options, in a form that is only good for comparing."""
    return f'{abspath(path.partition("?")[0])}/'
