"""Shows each row of a lookup join the table as of its own commit, if both come from one database.

A flush may cover any number of transactions, and their changes arrive by table. So the source gives each change the
position of its commit in the server's log, and the flush joins each row with the versions that were valid there.

1. A change is visible to the rows of its own transaction. The rows of a snapshot have the commit 0.
2. No relation has the commit as a column. It travels in the place of the weight, which is 1 in an append-only
   relation and which stateless steps pass on. A row that has passed any other operator has lost its commit.
3. The result of an aggregate belongs to no transaction, and sees the table as it is in its flush. Other rows that have
   lost their commit are refused, because they would silently see a later version.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from ..duckdb.text import commas, hashed, parameter, union_all, with_keys_of
from ..plan import COMMIT, Table
from ..script.lookups import lookup_error
from .builder import Builder, Store
from .history import History
from .relation import Relation, Step, Term

_WEIGHT = '1::BIGINT AS w FROM {}'
_GROUPING = ('aggregate', 'session')
_VALIDITY = 'valid_from, valid_until, w'


class Commits:
    """`streams` names the tables that the query reads outside of lookups."""

    def __init__(self, builder: Builder, tables: Mapping[str, Table], streams: Collection[str]) -> None:
        self._builder, self._tables = builder, list(tables.values())
        self._streams = {n for n, name in enumerate(tables) if name in streams}
        # For each store of `stored`, its database and the column of the commit.
        self._outputs: dict[str, tuple[int, str]] = {}

    def _origin(self, term: Term) -> tuple[int, str, str] | None:
        """The database of a term that has its commits, the table that it reads, and the commit there (2)."""
        found = None
        if term.table is not None and not term.causes and (table := self._tables[term.table]).has_commits:
            assert table.database is not None
            found = table.database, parameter(f'batch{term.table}'), COMMIT
        elif len(term.causes) == 1 and (name := min(term.causes)) in self._outputs:
            found = self._outputs[name][0], f'{name} ', self._outputs[name][1]
        return found if found and term.query.count(_WEIGHT.format(found[1])) == 1 else None

    def database_of(self, stream: Relation) -> int | None:
        """The one in which all of these rows have a commit, if there is one."""
        databases = {origin and origin[0] for origin in map(self._origin, stream.terms)}
        return databases.pop() if len(databases) == 1 else None

    def are_shared(self, stream: Relation, table: Relation) -> bool:
        """Whether both sides come from one database. Raises SqlError if they do, and a row has lost its commit."""
        ours = {self._tables[n].database for n in self._inputs_of(stream, is_stream=True) & self._streams}
        if not (shared := ours & {self._tables[n].database for n in self._inputs_of(table)} - {None}):
            return False
        if shared != {self.database_of(stream)}:  # (3)
            raise lookup_error(
                'lookup() cannot show these rows the table as of their commit. Name both tables in the same query, '
                'and put the lookup before other joins, window functions, DISTINCT and a UNION with another source.'
            )
        return True

    def _inputs_of(self, relation: Relation, is_stream: bool = False) -> set[int]:
        """The tables that some rows come from; for a stream, other than through an aggregate (3)."""
        builder = self._builder
        found: set[int] = set()
        seen: set[str] = set()
        queries = [term.query for term in relation.terms]
        for query in queries:  # which grows by the writers of each store that is read
            found.update(map(int, re.findall(r'\0batch(\d+)\0', query)))
            stores = set(re.findall(r'\bstore\d+\b', query)).intersection(builder.notes.stores)
            for name in stores - seen:
                seen.add(name)
                note = builder.notes.stores[name]
                is_grouped = name not in builder.scratch and builder.operators[note.operator].name in _GROUPING
                if is_stream and is_grouped:
                    continue
                queries += [statement.query for statement in builder.statements if statement.store == name]
                for table in builder.inputs:
                    queries += [text for store, text in table.inserts if store == name]
        return found

    def appended(self, stream: Relation) -> Relation:
        """Rows that have a `database_of`, with their commit as a further column."""
        terms = []
        for term in stream.terms:
            origin = self._origin(term)
            assert origin is not None
            _, source, commit = origin
            if term.table is not None:
                self._builder.inputs[term.table].has_commits = True
            rows = term.query.replace(_WEIGHT.format(source), f'{commit} AS w FROM {source}')
            query = f'SELECT {commas(stream.columns, f"w AS c{stream.width}", "1::BIGINT AS w")} FROM ({rows})'
            terms.append(replace(term, query=query))
        return Relation(tuple(terms), (*stream.labels, 'commit'), True)

    def stored(self, output: Relation, database: int) -> Relation:
        """Rows whose weights are their commits, as an ordinary relation in which a later lookup finds these (2)."""
        (term,), commit = output.terms, f'c{output.width}'
        query = f'SELECT {commas(output.columns, f"w AS {commit}", "1::BIGINT AS w")} FROM ({term.query})'
        store = self._builder.store(Relation((replace(term, query=query),), (*output.labels, ''), True), dead='true')
        self._builder.scratch.append(store.name)
        self._outputs[store.name] = database, commit
        rows = f'SELECT {commas(output.columns, _WEIGHT.format(store.name))} WHERE step > {parameter("flushed")}'
        return replace(output, terms=(Term(rows, frozenset({store.name})),))

    def versions(self, table: Relation, key: Sequence[str], rows: Store, stream: Store) -> str:
        """The rows that a table has had since the previous flush, with the commits between which each was valid.

        `rows` stores the table by the join's `key`. C has the current rows of its source, H the new changes of those in
        their order, and f is the filters and projections in between.

            touched  = old(C)[H]
            versions = net(old(R)[new(L)] - f(touched)), each valid until the first truncation
                     + f(upserts in touched + H), each valid until the next change of its key or truncation
        """
        (term, *others), inputs = table.terms, self._builder.inputs
        is_keyed = not others and term.table is not None and inputs[term.table].changing and inputs[term.table].key
        current = Store(min(term.causes, default=''), lambda rows: rows)
        if term.table is None or not is_keyed or _applied(term.steps, current.new, 'w') != term.query:
            raise lookup_error(
                'lookup() can show a row its own database as of its commit only through a view that filters and '
                'projects one table with a primary key. Use one lookup() for each table.'
            )
        inputs[term.table].has_commits = True
        history = History(self._builder, term.table)
        touched, changed = history.touched(current), history.versions(history.by_commit)

        def converted(source: str, kept: str) -> str:
            selected = commas(f'{hashed(key)} AS h', table.columns, kept)
            return f'SELECT {selected} FROM ({_applied(term.steps, source, kept)})'

        replaced_rows = f'SELECT * REPLACE (-w AS w) FROM ({converted("FROM touched", "w")})'
        untouched = rows.merge(union_all([with_keys_of(rows.old, stream.new), replaced_rows]))
        validity = f'-1::BIGINT AS valid_from, {history.first_truncation} AS valid_until, w'
        parts = [f'SELECT {commas("h", table.columns, validity)} FROM ({untouched})', converted(changed, _VALIDITY)]
        return f'WITH touched AS MATERIALIZED ({touched}) {union_all(parts)}'


def _applied(steps: Sequence[Step], rows: str, kept: str) -> str:
    for step in steps:
        rows = step.applied_to(rows, kept)
    return rows


def visible_versions(stream: str, versions: str) -> tuple[str, str]:
    """Both sides of the join, each with a number in the place of `h`. A row sees the versions that have its number.

    A join on `valid_from <= commit AND commit < valid_until` would compare each row with all versions of its key. So
    the distinct pairs of a key and a commit are numbered in their order, and a version gets a range of numbers:

        stream    (k, commit 10), (k, commit 20), (k, commit 30)    1, 2, 3
        versions  (k, from 5 until 25), (k, from 25)                1 and 2, 3
    """
    pairs = f'SELECT DISTINCT h, w FROM ({stream})'
    moments = f'SELECT h, w AS moment, row_number() OVER (ORDER BY h, w) AS m FROM ({pairs})'
    rows = f'SELECT s.* REPLACE (dense_rank() OVER (ORDER BY h, w) AS h) FROM ({stream}) AS s'
    matches = (
        f'WITH moments AS MATERIALIZED ({moments}) '
        'SELECT unnest(range(earliest.m, latest.m + 1)) AS h, v.* EXCLUDE (h, valid_from, valid_until) '
        f'FROM ({versions}) AS v '
        'ASOF JOIN moments AS earliest ON v.h = earliest.h AND v.valid_from <= earliest.moment '
        'ASOF JOIN moments AS latest ON v.h = latest.h AND v.valid_until > latest.moment'
    )
    return rows, matches
