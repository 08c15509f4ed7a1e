"""A mirror that cuts the envelopes off a batch must write what it writes when it parses each change."""

from __future__ import annotations

import unittest
from itertools import product
from types import SimpleNamespace
from typing import Any

from rainstorm.runtime.chunk import Chunk
from rainstorm.runtime.mirror import Mirror
from rainstorm.runtime.sinks import LineSink

NEW_ROWS = (
    '{"op":"snapshot","before":null,"after":{"id":1,"rate":0.12345678901234567890123}}',
    '{"op":"insert","before":null,"after":{"id":"größe","note":"}}\\n{\\"op\\":\\"insert\\""}}',
    '{"op":"update","before":null,"after":{"id":3,"j":{"op":"insert","before":null,"after":{}}}}',
)
OTHERS = (
    '{"op":"update","before":{"id":1},"after":{"id":2}}',
    '{"op":"update","before":null,"after":{"id":1,"j":null},"jsonNulls":["j"]}',
    '{"op":"update","before":null,"after":{"id":1,"body":"x"},"unchanged":["body"]}',
    '{"op":"delete","before":{"id":1},"after":null}',
    '{"op":"truncate","before":null,"after":null}',
    '{"op":"insert","before":null,"after":{"id":null}}',
    '{"op":"insert","before":null,"after":{"renamed":1}}',
)


def mirror_into(written: list[tuple[int, bytes]]) -> Mirror:
    graph = SimpleNamespace(sources=[], upstream=lambda node: [])
    context: Any = SimpleNamespace(graph=graph, tap=None, inliner=None, is_retried=False)
    sink, mirror = LineSink.__new__(LineSink), Mirror.__new__(Mirror)
    vars(sink).update(context=context, key=['id'], write=lambda *lines: written.append(lines), _results=0)
    vars(sink).update(is_typed=True, has_controls=True, connectors={}, required=(), default_types='{"id": "int32"}')
    vars(sink).update(dict.fromkeys(('has_rows', 'keeps_infinity', 'is_forwarded', '_counts_texts'), False))
    vars(sink).update(declared_only=None, reads_floats=False)
    vars(mirror).update(context=context, sink=sink, terms={'isTable': True})
    return mirror


def take_text(mirror: Mirror, lines: tuple[str, ...], path: str = 'postgres://db/shop/orders') -> bool:
    source: Any = SimpleNamespace(path=path)
    return mirror.take_text(source, ''.join(f'{line}\n' for line in lines).encode(), len(lines))


class MirrorTextTest(unittest.TestCase):
    def test_both_routes_write_the_same_bytes(self) -> None:
        for lines in product(NEW_ROWS, repeat=2):
            cut: list[tuple[int, bytes]] = []
            parsed: list[tuple[int, bytes]] = []
            self.assertTrue(take_text(mirror_into(cut), lines))
            mirror_into(parsed).push(0, Chunk(lines))
            self.assertEqual(cut, parsed)

    def test_any_other_change_leaves_its_batch_to_the_parser(self) -> None:
        for other in OTHERS:
            self.assertFalse(take_text(mirror_into([]), (NEW_ROWS[0], other)), other)
            self.assertFalse(take_text(mirror_into([]), (other, NEW_ROWS[0])), other)

    def test_changes_from_other_sources_are_parsed(self) -> None:
        self.assertFalse(take_text(mirror_into([]), NEW_ROWS, 'kafka://broker/orders'))


if __name__ == '__main__':
    unittest.main()
