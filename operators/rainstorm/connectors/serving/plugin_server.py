"""Serves the connector of one URL: describes, checks or releases it, or runs it as a source or a sink."""

from __future__ import annotations

import json
import sys
from collections.abc import Callable, Iterator, Sequence
from typing import Any, TypeVar

from ..connector import Connector
from ..discovery import bundled_names, find_connector
from ..endpoint import Context, Endpoint, Secret, SourceTable
from ..errors import ConnectorError
from ..ownership import marks_in, owner_in
from ..sink import Sink, SinkInfo
from ..source import Source, SourceInfo
from ..traits import described_options, sink_traits, source_traits
from ..transactional_sink import TransactionalSink
from .channels import Channel
from .comparison import Chunk, sink_chunks, source_chunks
from .event_loop import result_of
from .positions import position_of
from .runs import Runs
from .session import Head, Session
from .sink_server import serve_sink
from .source_server import SourceServer
from .transaction_server import TransactionServer

E = TypeVar('E', bound=Endpoint)


class PluginServer:
    """`folders` are those of the job, which may have connectors of its own."""

    # What the frames `rows` and `end` leave for `more` and `passed`.
    _chunks: Iterator[Chunk]
    _has_passed: Callable[[Any], bool]

    def __init__(self, channel: Channel, folders: Sequence[str]) -> None:
        self._channel = channel
        self._session = channel.session()
        self._folders = folders

    def serve(self) -> None:
        session = self._session
        while (frame := session.connection.read()) and frame[0]['kind'] != 'close':
            head = frame[0]
            try:
                session.answer('answer', **getattr(self, f'_on_{head["kind"]}')(head))
            except Exception as error:
                session.answer('raised', **session.failure(error))
        session.exit(lambda: session.endpoint and result_of(session.endpoint.close()))

    def _on_describe(self, head: Head) -> Head:
        connector = self._connector(head)
        side: Any = getattr(connector, head['role'], None)
        if side is None:
            searched = {'bundled': bundled_names(), 'python': sys.executable}
            return {'found': None, 'hasOtherRole': connector is not None, **searched}
        found: Head = {'options': described_options(side), 'releases': side.release is not Endpoint.release}
        if issubclass(side, Source):
            found.update(traits=source_traits(side), isEndless=side.is_endless)
        else:
            found.update(traits=sink_traits(side))
            if side.shares_process:
                found.update(sharesProcess=True)
            if issubclass(side, TransactionalSink):
                found.update(isTransactional=True)
        return {'found': found}

    def _on_promise(self, head: Head) -> Head:
        endpoint = self._instance(head, Endpoint)
        self._session.endpoint = None  # it has nothing to close
        guarantee = endpoint.guarantee()
        if not isinstance(guarantee, str) or not guarantee:
            raise TypeError(f"guarantee() must return a string such as 'at-least-once', not {guarantee!r}")
        if not isinstance(endpoint, Sink):
            return {'guarantee': guarantee}
        limits = endpoint.limits()
        batch = {'records': limits.rows, 'bytes': limits.bytes, 'waitMs': limits.seconds * 1000}
        return {'guarantee': guarantee, 'batch': batch}

    def _on_check(self, head: Head) -> Head:
        endpoint: Any = self._instance(head, Endpoint)
        expected = SourceInfo if isinstance(endpoint, Source) else SinkInfo
        info = result_of(endpoint.check()) or expected()
        if not isinstance(info, expected):
            raise TypeError(f'check() must return a {expected.__name__}, not {type(info).__name__}')
        # As text, a large integer keeps its digits in the engine.
        common = {'stored': json.dumps(info.stored)}
        if location := result_of(endpoint.locate()):
            table = location.table.lower() if location.ignores_case else location.table
            common['target'] = f'{location.database} {table}'
        if isinstance(info, SourceInfo):
            return {**common, 'columns': list(info.columns.items()), 'key': list(info.key), 'group': info.group}
        if names := head.get('columnNames'):
            endpoint.check_columns(names)
        marks = {
            load: mark
            for load, mark in marks_in(info.owner).items()
            if 'writer' not in mark or not result_of(endpoint.is_undone(mark['writer']))
        }
        found = {'owner': owner_in(info.owner), 'marks': marks, 'database': info.database}
        optional = {name: value for name, value in found.items() if value}
        return {**common, 'hasRows': bool(info.has_rows), **optional}

    def _on_locate(self, head: Head) -> Head:
        found = result_of(self._instance(head, Endpoint).locate())
        return {'location': found and {'database': found.database, 'ignoresCase': found.ignores_case}}

    def _on_tables(self, head: Head) -> Head:
        names = result_of(self._instance(head, Source).list_tables(head['known']))
        return {'names': None if names is None else list(names)}

    def _on_release(self, head: Head) -> Head:
        result_of(self._instance(head, Endpoint).release())
        return {}

    def _on_rows(self, head: Head) -> Head:
        once = {**head, 'context': {**head['context'], 'follow': False, 'stored': 'null'}}
        if head['role'] == 'source':
            self._chunks = source_chunks(self._instance(once, Source))
        else:
            side: Any = getattr(self._connector(head), 'source', None)
            can_read = side is not None and side.can_reread and side.has_changes
            source = self._instance({**once, 'role': 'source'}, Source) if can_read else None
            self._chunks = sink_chunks(self._instance(head, Sink), source)
        return {}

    def _on_more(self, head: Head) -> Head:
        chunk = next(self._chunks, None)
        columns, data = chunk or ({}, b'')
        return {'columns': dict(columns), 'data': data, 'ended': chunk is None}

    def _on_end(self, head: Head) -> Head:
        has_passed = result_of(self._instance(head, Source).present_end())
        if has_passed is None:
            raise ConnectorError('its connector cannot tell how far the job has read; define present_end()')
        self._has_passed = has_passed
        return {}

    def _on_passed(self, head: Head) -> Head:
        return {'hasPassed': bool(self._has_passed(position_of(head['position'])))}

    def _on_read(self, head: Head) -> Head:
        source = self._instance(head, Source)
        SourceServer(self._session, source, Runs(source, head)).serve(head)

    def _on_connect(self, head: Head) -> Head:
        if head['isTransactional']:
            TransactionServer(self._channel, self._channel.session, self._member).serve(head)
        serve_sink(self._session, self._instance(head, Sink), head)

    def _member(self, session: Session, head: Head) -> TransactionalSink:
        self._session = session
        return self._instance(head, TransactionalSink)

    def _connector(self, head: Head) -> Connector | None:
        connector = find_connector(head['url'].partition(':')[0], self._folders)
        self._session.install = None if connector is None else connector.install
        return connector

    def _instance(self, head: Head, kind: type[E]) -> E:
        session, given = self._session, head['context']
        connector = self._connector(head)
        side: Any = getattr(connector, head['role'], None)
        if side is None:
            raise ConnectorError('its connector is no longer there; restore or install it, and run the job again')
        options = _options(side, given)
        session.secrets = [options[name] for name, option in side.options.items() if option.type is Secret]
        context = Context(
            url=head['url'],
            options=options,
            id=given['id'],
            epoch=given['epoch'],
            stored=json.loads(given['stored']),
            follow=given['follow'],
            key=tuple(given['key']),
            job_name=given['jobName'],
            base_dir=given['baseDir'],
            is_on_cluster=given['isOnCluster'],
            warn=session.warn,
            report_gap=session.report_gap,
            tables=_source_tables(side, head.get('tables', ())),
        )
        endpoint = session.endpoint = side(context)
        if not isinstance(endpoint, kind):
            raise TypeError(f'the {head["role"]} of a Connector must be a subclass of {kind.__name__}')
        return endpoint


def _options(side: type[Endpoint], given: Head) -> dict[str, Any]:
    return {name: given['options'].get(name, option.default) for name, option in side.options.items()}


def _source_tables(side: type[Endpoint], requests: Sequence[Head]) -> tuple[SourceTable, ...]:
    """A table that the job reads several times is read once, for all of its readers."""
    by_url: dict[str, list[Head]] = {}
    for request in requests:
        by_url.setdefault(request['url'], []).append(request)
    return tuple(_source_table(side, readers) for readers in by_url.values())


def _source_table(side: type[Endpoint], readers: Sequence[Head]) -> SourceTable:
    columns = [reader.get('readColumns') for reader in readers]
    lookups = [reader['lookup'] for reader in readers if reader.get('lookup')]
    return SourceTable(
        url=readers[0]['url'],
        options=_options(side, readers[0]),
        stored=json.loads(readers[0]['stored']),
        is_new=any(reader['isNew'] for reader in readers),
        is_mirrored=all(reader.get('isMirrored') for reader in readers),
        read_columns=None if None in columns else list({name: None for read in columns for name in read or ()}),
        needs_order=any(reader.get('needsOrder') for reader in readers),
        needs_stale_changes=any(lookup.get('migration') != 'new' for lookup in lookups),
    )
