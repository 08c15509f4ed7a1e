"""The error for a keyword or a name that does not exist says what to write instead."""

import inspect
import re
import unittest

import rainstorm
from rainstorm import agg
from rainstorm._errors import UnsupportedError
from rainstorm.api.advice import KEYWORDS
from rainstorm.api.option_advice import SPELLINGS

COUNT = {'n': agg.count()}


class UnknownOptions(unittest.TestCase):
    def test_the_first_remedy_is_the_right_one(self) -> None:
        orders = rainstorm.csv()
        for remedy, call in (
            ('write late=', lambda: orders.timed('at', lateness='1s')),
            ("write late=, with a duration such as '10s'", lambda: orders.aggregate(COUNT, grace_ms=1000)),
            ('write every= for the step, and last=', lambda: orders.aggregate(COUNT, slide='1min')),
            ('write gap=', lambda: orders.aggregate(COUNT, timeout='1h')),
            ('write ttl=', lambda: orders.unique('id', within='1h')),
            ('write delimiter=', lambda: rainstorm.csv(sep=';')),
            ('write delimiter=', lambda: orders.to_csv('out.csv', sep=';')),
            ('write output=', lambda: orders.run(sink='out.csv')),
            ('for state by key, write stream.process(', lambda: orders.transform(len, key='id')),
            ("write @stream.join(other, key='id')", lambda: orders.join(orders, on='id')),
            ('remove it, and run the job with --overwrite', lambda: orders.to('out.csv', mode='overwrite')),
            ("an option of a connector goes in the URL, as in 'URL?retain=true'", lambda: orders.to('a', retain=True)),
            ('did you mean concurrency=?', lambda: orders.filter(len, concurency=2)),
            ('every= is an option of ', lambda: orders.timed('at', every='1h')),
            ('its options are key, ttl, name, was', lambda: orders.unique('id', frobnicate=1)),
        ):
            with self.subTest(remedy):
                with self.assertRaisesRegex(TypeError, rf'^\w+\(\) has no option \w+=; {re.escape(remedy)}'):
                    call()

    def test_the_checked_keywords_are_those_of_the_signature(self) -> None:
        for name, keywords in KEYWORDS.items():
            method = getattr(rainstorm.Stream, name, None)
            function = method if hasattr(method, '__wrapped__') else getattr(rainstorm, name)
            parameters = inspect.signature(function).parameters.values()
            named = {each.name for each in parameters if each.kind in (each.POSITIONAL_OR_KEYWORD, each.KEYWORD_ONLY)}
            if name != 'aggregate':  # its signature ends with **options
                self.assertEqual(set(keywords), named - {'self'}, name)

    def test_each_spelling_stands_for_one_keyword_of_a_function(self) -> None:
        self.assertLessEqual(set(SPELLINGS), {name for keywords in KEYWORDS.values() for name in keywords})
        for function, keywords in KEYWORDS.items():
            spellings = [spelling for name in keywords for spelling in SPELLINGS.get(name, '').split()]
            self.assertEqual(sorted(spellings), sorted(set(spellings)), function)


class UnknownNames(unittest.TestCase):
    def test_a_misspelled_method_gets_the_similar_one(self) -> None:
        with self.assertRaisesRegex(AttributeError, r'; did you mean aggregate\(\)\?'):
            rainstorm.csv().agregate(COUNT)

    def test_indexing_a_grouping_as_in_pandas_names_the_aggregations(self) -> None:
        with self.assertRaisesRegex(TypeError, r'aggregate\(\) has no function.*pass aggregations'):
            rainstorm.csv().aggregate(key='country')['price']

    def test_an_aggregation_of_another_library_names_ours(self) -> None:
        with self.assertRaisesRegex(AttributeError, r'; write agg.mean\('):
            agg.avg('price')

    def test_a_keyed_function_without_an_initial_state_is_told_to_yield_too(self) -> None:
        with self.assertRaisesRegex(TypeError, 'total=0.*yield its results'):
            rainstorm.csv().process(lambda record, state: record, key='id')

    def test_explain_names_the_command(self) -> None:
        with self.assertRaisesRegex(Exception, 'EXPLAIN cannot.*rainstorm plan'):
            rainstorm.sql('EXPLAIN SELECT 1').collect()

    def test_the_offset_of_a_message_names_the_envelope(self) -> None:
        with self.assertRaisesRegex(UnsupportedError, r'Add \?envelope=true'):
            rainstorm.sql('SELECT _offset FROM t', t=rainstorm.jsonl()).test({'id': 1})


if __name__ == '__main__':
    unittest.main()
