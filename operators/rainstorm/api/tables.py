"""The functions that create tables."""

from __future__ import annotations

import os

from .._file_urls import files_url
from .._traits import traits_of
from ..graph.tables import TableRows
from ..graph.time import microseconds
from .arguments import names_in
from .functions import changes
from .options import checks_options
from .stream import Stream, node_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from .._time import Duration


@checks_options
def files(
    path: str | os.PathLike[str],
    *,
    follow: bool = False,
    bytes: bool = False,
    encoding: str | None = None,
    max_bytes: int | None = None,
    settle: Duration | None = None,
    poll: Duration | None = None,
    name: str | None = None,
) -> Stream:
    """Return a table with one row for each file. Its fields are `path`, `size`, `modified` and `text`.

    Args:
        path: A folder, which includes its subfolders; a pattern; or the same in S3.
        follow: Keep the table current as files are added, changed and deleted, until the job is stopped.
        bytes: Give each row the field `bytes` instead of `text`.
        encoding: The character encoding of the text. By default, UTF-8. A file in another one is a dead letter.
        max_bytes: A larger file is a dead letter. The default is 10 MiB.
        settle: How long a local file must stay unchanged before it is read. The default is 250 ms.
        poll: How often to list all files, to find the changes that the system does not report. By default, every
            5 seconds, or less often if that would take more than 1% of the time.
        name: The name for `test`. By default, that of the table's variable.

    Returns:
        A new table; see `table`.

    Example:
        >>> import rainstorm
        >>> docs = rainstorm.files('docs/*.md')
        >>> @docs.transform
        ... def title(doc):
        ...     return doc['text'].splitlines()[0]
        >>> docs.test({'path': 'docs/a.md', 'text': 'Old'}, {'path': 'docs/a.md', 'text': 'New'})
        ['New']
    """
    options = {
        'bytes': bytes,
        'encoding': encoding,
        'max_bytes': max_bytes,
        'settle': _milliseconds('settle', settle),
        'poll': _milliseconds('poll', poll),
    }
    url = files_url(os.fspath(path), options)
    return _table_of(changes(url, follow=follow, typed=True, name=name), ['path'])


@checks_options
def table(
    source: str | Stream,
    *,
    key: str | Sequence[str] | None = None,
    follow: bool = False,
    typed: bool = False,
    name: str | None = None,
) -> Stream:
    """Return the current rows of a database table or a query, as a table.

    Over a table, `filter`, `transform` and `batch` get plain rows. When a row changes or goes, RainStorm withdraws what
    it has produced, without calling them again. Write a table with `to(url, key=...)`, or pass it to `sql`.

    Args:
        source: The URL of a database table, or the stream of a query.
        key: For a URL, the columns of the primary key.
        follow, typed, name: For a URL; see `jsonl`.

    Returns:
        A new table.

    Example:
        >>> import rainstorm
        >>> users = rainstorm.table('postgres://app@localhost/shop/users', key='id', follow=True)
        >>> @users.filter
        ... def is_active(user):
        ...     return user['active']
        >>> users.test({'id': 1, 'active': True}, {'id': 2, 'active': True}, {'id': 1, 'active': False})
        [{'id': 2, 'active': True}]
    """
    if isinstance(source, str):
        if traits_of(source).changes != 'events':
            query = f'''rainstorm.sql("FROM source('{source}', key := 'id')", follow=True)'''
            raise ValueError(f'table() needs a source that reports its changes; pass it a query, such as {query}')
        if not key:
            raise TypeError("table() needs the primary key of a database table, as in key='id'")
        return _table_of(changes(source, follow=follow, typed=typed, name=name), names_in('key=', key))
    query_node = node_of(source, 'table()')
    if query_node.kind != 'sql':
        raise TypeError('table() takes a URL, or the stream of rainstorm.sql() before any further step')
    if key or follow or typed or name:
        raise TypeError('the table of a query takes no options; pass them to rainstorm.sql()')
    return Stream(TableRows(query_node, ()))


def _table_of(stream: Stream, key: Sequence[str]) -> Stream:
    stream._head.add(TableRows(stream._head.node, key), None)
    return stream


def _milliseconds(option: str, given: Duration | None) -> str | None:
    length = microseconds('files()', option, given, is_positive=True)
    return f'{max(1, length // 1000)}ms' if length else None
