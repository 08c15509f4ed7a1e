"""The columns of a table that RainStorm created follow the types of the results, and the migrations of a mirror."""

import sys
from decimal import Decimal
from pathlib import Path

from mysql_case import Case

from rainstorm.connectors import Batch, ConnectorError

sys.path.append(str(Path(__file__).parent.parent))
from type_pairs import SAMPLES, means


def copy(number, rows, columns):
    return Batch(number, rows, truncates=True, columns=columns, replaces_columns=True)


class Types(Case):
    def opened(self, **facts):
        sink = self.sink(**facts)
        sink.check()
        sink.open()
        return sink

    def columns(self):
        return {name: declaration.removesuffix('(11)') for name, declaration, *_ in self.sql('SHOW COLUMNS FROM t')}

    def test_a_column_holds_the_values_of_any_two_types(self):
        later = {f'c{number}': sample for number, sample in enumerate(SAMPLES)}
        for number, (first_type, first) in enumerate(SAMPLES):
            sink = self.opened(table=f't{number}')
            sink.write(Batch(1, [{'n': 1, **dict.fromkeys(later, first)}], columns=dict.fromkeys(later, first_type)))
            types, row = ({name: sample[part] for name, sample in later.items()} for part in (0, 1))
            sink.write(Batch(2, [{'n': 2, **row}], columns=types))
            (_, *olds), (_, *news) = self.sql(f'SELECT * FROM t{number} ORDER BY n')
            for sample, old, new in zip(SAMPLES, olds, news):
                self.assertTrue(means(old, first) and means(new, sample[1]), (first, sample, old, new))

    def test_text_without_a_value_takes_the_type_of_its_first_ones(self):
        sink = self.opened()
        sink.write(Batch(1, [{'id': 1, 'fee': None, 'code': 'x'}], columns={'fee': 'string'}))
        self.sql('ALTER TABLE t ADD mine TEXT')
        sink = self.opened()
        sink.write(Batch(2, [{'id': 2, 'fee': 10, 'code': 7, 'mine': 8}]))
        self.assertEqual(self.sql('SELECT fee, code, mine FROM t ORDER BY id'), [(None, 'x', None), (10, '7', '8')])

    def test_a_table_takes_more_strings_than_fit_unsized(self):
        sink = self.opened(key=['id'])
        first = {'id': 1, **{f'q{number}': 'ééééé' for number in range(200)}}
        second = {**first, 'id': 2, 'q0': 'x' * 99, **{f'r{number}': 'y' for number in range(100)}}
        sink.write(Batch(1, [first]))
        sink.write(Batch(2, [second]))
        self.assertEqual(self.selected(), [(*first.values(), *[None] * 100), tuple(second.values())])
        third = {**second, **{f's{number}': 'z' for number in range(50)}}
        sink.write(copy(3, [third], {**dict.fromkeys(third, 'string'), 'id': 'int64'}))
        self.assertEqual(self.selected(), [tuple(third.values())])

    def test_unusable_column_names_are_refused_in_advance(self):
        self.sink().check_columns(['id', 'größe'])
        for names in (['userId', 'userid'], ['n '], ['😀']):
            self.assertRaisesRegex(ConnectorError, names[0], self.sink().check_columns, names)

    def test_a_float_keeps_its_digits_as_text(self):
        sink = self.opened()
        sink.write(Batch(1, [{'n': 1234567.5}], columns={'n': 'float'}))
        sink.write(Batch(2, [{'n': 'x'}]))
        self.assertEqual(self.selected(), [('1234567.5',), ('x',)])

    def test_json_whose_numbers_the_server_would_round_is_text(self):
        self.opened().write(Batch(1, [{'ids': [10**20 + 1]}]))
        self.assertEqual(self.selected(), [('[100000000000000000001]',)])

    def test_a_key_becomes_text_long_and_nullable(self):
        sink = self.opened(key=['a', 'b'])
        long = 'é' * 3000
        sink.write(Batch(1, [{'a': 1, 'b': 'y' * 700, 'v': 1}]))
        sink.write(Batch(2, [{'a': 'x', 'b': 'y', 'v': 2}, {'a': 1, 'b': 'y' * 700, 'v': 2}]))
        sink.write(Batch(3, [{'a': long + end, 'b': 'y', 'v': 3} for end in 'abc']))
        rows = [{'a': long + 'a', 'b': 'y', 'v': 4}, {'a': None, 'b': 'y', 'v': 4}]
        sink.write(Batch(4, rows, deletes=[{'a': long + 'b', 'b': 'y'}]))
        expected = [('1', 'y' * 700, 2), ('x', 'y', 2), (long + 'a', 'y', 4), (long + 'c', 'y', 3), (None, 'y', 4)]
        self.assertEqual(self.selected(), expected)

    def test_a_new_table_takes_a_long_key(self):
        sink = self.opened(key=['url'])
        for number in (1, 2):
            sink.write(Batch(number, [{'url': 'u' * 769, 'n': number}]))
        self.assertEqual(self.selected(), [('u' * 769, 2)])

    def test_a_new_copy_takes_exactly_its_columns(self):
        sink = self.opened(key=['id'])
        old = {'id': 'int32', 'name': 'string', 'price': 'decimal(9,2)', 'code': 'string'}
        sink.write(copy(1, [], old))
        sink.write(Batch(2, [{'id': 1, 'name': 'tea', 'price': Decimal('2.50'), 'code': 'x'}], columns=old))
        self.sql("ALTER TABLE t ADD note CHAR(4) DEFAULT 'new', ADD other INT", "UPDATE t SET note = 'kept'")
        new = {'id': 'int32', 'title': 'string', 'price': 'decimal(8,4)', 'code': 'int32'}
        sink.write(copy(3, [{'id': 1, 'title': 'tea', 'price': Decimal('2.4975'), 'code': 7}], new))
        self.assertEqual(self.selected(), [(1, 'tea', Decimal('2.4975'), 7, 'kept', None)])
        types = ['int', 'longtext', 'decimal(8,4)', 'int', 'char(4)', 'int']
        self.assertEqual(self.columns(), dict(zip([*new, 'note', 'other'], types)))

    def test_a_new_copy_respells_a_column(self):
        sink = self.opened(key=['id'])
        for number, names in enumerate((('id', 'email'), ('id', 'Email')), 1):
            sink.write(copy(number, [dict.fromkeys(names, 1)], dict.fromkeys(names, 'int32')))
        self.assertEqual(list(self.columns()), ['id', 'Email'])

    def test_a_new_key_replaces_the_old_one(self):
        self.opened(key=['name']).write(copy(1, [{'name': name} for name in 'ab'], {'name': 'string'}))
        sink = self.opened(key=['id'], epoch=2)
        self.assert_fails(sink, lambda: sink.write(Batch(2, [{'id': 1}])), 'no unique index')
        rows = [{'id': 1, 'name': 'a'}, {'id': 2, 'name': 'a'}, {'id': 3, 'name': None}]
        sink.write(copy(2, rows, {'id': 'int32', 'name': 'string'}))
        self.assertEqual(self.sql('SELECT id, name FROM t ORDER BY id'), [(1, 'a'), (2, 'a'), (3, None)])
        self.assertEqual(self.columns(), {'id': 'int', 'name': 'longtext'})
        self.assertEqual([row[2:5:2] for row in self.sql('SHOW INDEX FROM t')], [('PRIMARY', 'id')])

    def test_readers_keep_the_old_rows_that_do_not_fit_a_new_copy(self):
        old = [{'id': 1, 'n': 5, 'code': 'x'}, {'id': 2, 'n': 5, 'code': 'y'}]
        self.opened(key=['id']).write(copy(1, old, {'id': 'int32', 'n': 'int32', 'code': 'string'}))
        sink = self.opened(key=['n'], epoch=2)
        batch = copy(2, [{'id': 2, 'n': 5, 'code': 7}], dict.fromkeys(('id', 'n', 'code'), 'int32'))
        sink.prepare(batch)  # and then it fails
        self.assertEqual(self.selected(), [(1, 5, 'x'), (2, 5, 'y')])
        reader = self.session()
        reader.begin()
        reader.query('SELECT 1 FROM t')
        sink = self.opened(key=['n'], epoch=3)
        sink.write(batch)
        self.assertEqual(self.selected(), [(2, 5, '7')])
        reader.commit()
        sink.write(Batch(3, [{'id': 3, 'n': 6, 'code': 8}], columns=batch.columns))
        self.assertEqual(self.selected(), [(2, 5, 7), (3, 6, 8)])
        self.assertEqual([row[2:5:2] for row in self.sql('SHOW INDEX FROM t')], [('PRIMARY', 'n')])
