"""Which fields of a sink's results are proven to hold the key that chooses their task."""

import functools
import unittest

import rainstorm
from rainstorm import Message as Wrapped
from rainstorm.graph.graph import Graph
from rainstorm.graph.nodes import Sink
from rainstorm.hosts.result_keys import result_keys


def keys_of(*steps):
    """Each step is the name of a method, its function and its options."""
    stream = rainstorm.jsonl()
    for kind, function, options in steps:
        getattr(stream, kind)(function, **options)
    graph = Graph([Sink(stream._head.node, None, {})])
    return result_keys(graph, graph.sinks[0])


def key_after(function, key='user'):
    return keys_of(('process', function, {'key': key}))['taskKey']


def copies(order, total=0):
    if order.get('cents'):
        yield {'user': order['user'], 'total': total}
    yield {'total': total, 'user': order.user}
    return total + 1


def renames(order, total=0):
    user = order['user']
    yield {'customer': user, 'user': order['item']}


def passes_on(order, total=0):
    yield order
    yield {'user': 0, **order, 'total': total}


def computes(order, total=0):
    yield {'user': order['user'] % 10}


def differs_once(order, total=0):
    yield {'user': order['user']}
    yield {'user': order['item']}


def overrides(order, total=0):
    yield {**order, 'user': 0}


def may_override(order, extra=None):
    yield {'user': order['user'], **extra}


def assigns_field(order, total=0):
    order['user'] = 0
    yield order


def calls_method(order, total=0):
    order.update(user=0)
    yield order


def hands_out(order, total=0):
    print(order)
    yield order


def rebinds_record(order, earlier=()):
    for order in earlier:
        yield {'user': order['user']}


def rebinds_variable(order, total=0):
    user = order['user']
    user += 1
    yield {'user': user}


def delegates(order, earlier=()):
    yield {'user': order['user']}
    yield from earlier


@functools.wraps(copies)
def wrapped(order, total=0):
    yield {'user': 0}


def message_of(order):
    return Wrapped(order, key=order['item'])


class ResultKeysTest(unittest.TestCase):
    def test_a_process_step_keeps_the_fields_that_it_only_copies(self):
        self.assertEqual(key_after(copies), ['user'])
        self.assertEqual(key_after(renames), ['customer'])
        self.assertEqual(key_after(renames, ['item', 'user']), ['user', 'customer'])
        self.assertEqual(key_after(passes_on), ['user'])

    def test_any_doubt_proves_nothing(self):
        doubtful = [computes, differs_once, overrides, may_override, assigns_field, calls_method, hands_out]
        for function in [*doubtful, rebinds_record, rebinds_variable, delegates, wrapped]:
            self.assertIsNone(key_after(function), function.__code__.co_name)
        self.assertIsNone(key_after(copies, ['user', 'item']))
        self.assertIsNone(key_after(copies, lambda order: order['user']))

    def test_the_key_of_an_aggregate_passes_filters_and_plain_transforms(self):
        counts = 'aggregate', {'count': rainstorm.agg.count()}, {'key': 'user'}
        self.assertEqual(keys_of(counts, ('filter', bool, {}))['taskKey'], ['user'])
        self.assertEqual(keys_of(counts, ('transform', lambda row: {'id': row['user']}, {}))['taskKey'], ['id'])
        self.assertIsNone(keys_of(counts, ('transform', lambda row: {'user': row['count']}, {}))['taskKey'])
        self.assertIsNone(keys_of(('filter', bool, {}))['taskKey'])

    def test_messages_are_found_in_any_step_and_its_helpers(self):
        def has_own_keys(function):
            return keys_of(('transform', function, {}), ('filter', bool, {}))['hasOwnKeys']

        self.assertTrue(has_own_keys(lambda order: rainstorm.Message(order, key='a')))
        self.assertTrue(has_own_keys(lambda order: {'$message': {'key': 'a', 'value': order}}))
        self.assertTrue(has_own_keys(lambda order: message_of(order)))
        self.assertFalse(has_own_keys(lambda order: {'message': order}))
