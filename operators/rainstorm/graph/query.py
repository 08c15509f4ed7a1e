"""The node of an SQL query, which has an input for each table. It does not load DuckDB."""

from __future__ import annotations

from .nodes import Node, keeps_records
from .time import Timed

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

# What the records of a table are.
ROWS = 'rows'  # rows that are added; with a key, each replaces the row with its key
CHANGES = 'changes'  # `op`, `before` and `after`
MESSAGES = 'messages'  # Kafka envelopes, in which a null value deletes its key

# How messages spell the options of a query. `rainstorm_sql.py` replaces them with those of the command line.
OPTIONS = {'follow': 'follow=', 'types': 'types=', 'keys': 'keys=', 'changes': 'changes='}


class TableInput:
    """What the user has declared about one table. `types` are in the type model."""

    def __init__(self, name: str, node: Node, types: Mapping[str, str], key: Sequence[str], form: str) -> None:
        self.name = name
        self.node = node
        self.types = dict(types)
        self.key = tuple(key)
        self.form = form
        self.has_own_clock = False  # a `Timed` node stands in for timed(...) in the query

    @property
    def origin(self) -> Node:
        """The node that made the table's records."""
        node = self.node
        while keeps_records(node) or (node.is_hidden and node.kind == 'transform'):
            node = node.inputs[0]
        return node

    @property
    def time(self) -> str | None:
        """The field that has the event time of a timed stream."""
        node = self.node
        while keeps_records(node) and node.kind != 'late':
            if isinstance(node, Timed):
                return node.time if isinstance(node.time, str) else None
            node = node.inputs[0]
        return None


class Query(Node):
    """`types` apply to every table that has such a column. An input beyond `tables` is never read."""

    kind = 'sql'
    is_stateful = True

    def __init__(
        self, text: str, tables: Sequence[TableInput], inputs: Sequence[Node], types: Mapping[str, str], name: str
    ) -> None:
        super().__init__(name, inputs)
        self.text = text
        self.tables = list(tables)
        self.types = dict(types)
        self.is_timed = False

    @property
    def digest(self) -> str:
        """Equal for two declarations of the same query."""
        from hashlib import sha256

        tables = [(one.name, one.types, one.key, one.form, one.time) for one in self.tables]
        return sha256(ascii((self.text, self.types, tables)).encode()).hexdigest()[:32]
