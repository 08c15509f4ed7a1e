"""The sink changes only the rows that differ, whatever the table's constraints, and leaves other tables alone."""

import uuid
from datetime import date, datetime, timedelta
from decimal import Decimal
from random import Random

from mysql_case import IS_MARIADB, Case, only_if, run

from connectors.mysql.sink import MySqlSink
from rainstorm.connectors import Batch, ConnectorError, RejectedRows

NOTES = 'CREATE TABLE notes (id INT PRIMARY KEY, t INT, FOREIGN KEY (t) REFERENCES t (id) ON DELETE {})'


def rows(names, *values):
    return [dict(zip(names.split(), row)) for row in values]


class WritesCase(Case):
    def opened(self, table='t', key=('id',), **facts):
        sink = self.sink(table, key=list(key), **facts)
        sink.check()
        sink.number = sink.open()
        return sink

    def write(self, sink, rows=(), **others):
        self.commit({sink: [{'rows': rows, **others}]})

    def commit(self, parts, before_commit=lambda: None):
        """One transaction, as a job writes it. `parts` has the arguments of the batches of each sink, parents first."""
        given = [(sink, {'is_maintained': True, **part}) for sink in parts for part in parts[sink]]
        batches = [(sink, Batch(sink.number + 1, **part)) for sink, part in given]
        for sink, batch in batches:
            sink.prepare(batch)
        lead = next(iter(parts))
        transaction = lead.begin()
        try:
            for sink in parts:
                sink.advance(transaction, Batch(sink.number + 1))
            for sink, batch in batches:
                sink.apply(transaction, batch)
            unfinished = list(reversed(parts))
            while unfinished:
                unfinished = [sink for sink in unfinished if sink.finish(transaction)]
            before_commit()
        except Exception:
            lead.rollback(transaction)
            raise
        lead.commit(transaction)
        for sink in parts:
            sink.number += 1

    def audit(self):
        """Returns a function that takes what the table's triggers have seen. Each fires before its change."""
        self.sql('CREATE TABLE audit (event VARCHAR(20))')
        for event, row in (('insert', 'NEW'), ('update', 'OLD'), ('delete', 'OLD')):
            action = f"INSERT INTO audit VALUES (CONCAT('{event} ', {row}.id))"
            self.sql(f'CREATE TRIGGER on_{event} BEFORE {event} ON t FOR EACH ROW {action}')

        def take():
            events = [event for (event,) in self.selected('audit')]
            self.sql('DELETE FROM audit')
            return events

        return take


class NewCopies(WritesCase):
    def test_only_the_rows_that_differ_change(self):
        for action, kept in (('CASCADE', []), ('SET NULL', [(4, None)])):
            with self.subTest(action):
                self.sql('DROP TABLE IF EXISTS notes, t, audit, rainstorm_progress')
                self.sql('CREATE TABLE t (id INT PRIMARY KEY, name VARCHAR(9), own INT)', NOTES.format(action))
                self.sql("INSERT INTO t VALUES (1, 'a', 1), (2, 'b', 2), (3, 'c', 3), (4, 'd', 4)")
                self.sql('INSERT INTO notes SELECT id, id FROM t')
                events = self.audit()
                first = {'rows': rows('id name', (1, 'a'), (5, 'e')), 'truncates': True}
                # The user has only the privileges that the manual names, and so cannot see the triggers.
                user = self.database if kept else self.user('SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER ON *')
                self.commit({self.opened(user=user): [first, {'rows': rows('id name', (2, 'B'), (3, 'c'))}]})
                self.assertEqual(self.selected(), [(1, 'a', 1), (2, 'B', 2), (3, 'c', 3), (5, 'e', None)])
                self.assertEqual(self.selected('notes'), [(1, 1), (2, 2), (3, 3), *kept])
                self.assertEqual(events(), ['delete 4', 'insert 5', 'update 2'])

    def test_an_interrupted_copy_leaves_nothing_behind(self):
        sink = self.opened()
        self.write(sink, rows('id', (1,), (2,)))
        sink.prepare(batch := Batch(2, rows('id', (3,)), truncates=True))
        sink.apply(transaction := sink.begin(), batch)
        sink.rollback(transaction)
        self.write(sink, rows('id', (4,)))
        self.assertEqual(self.selected(), [(1,), (2,), (4,)])

    def test_a_row_gets_the_default_of_a_field_that_it_no_longer_has(self):
        self.sql('CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT DEFAULT 7)', 'INSERT INTO t VALUES (1, 1, 1)')
        self.write(self.opened(), [{'id': 1}, {'id': 2, 'a': 2, 'b': 2}], truncates=True)
        self.assertEqual(self.selected(), [(1, None, 7), (2, 2, 2)])

    def test_a_row_loses_a_field_that_only_a_later_part_has(self):
        self.sql('CREATE TABLE t (id INT PRIMARY KEY, a INT, B INT DEFAULT 7)', 'INSERT INTO t VALUES (1, 1, 1)')
        parts = [{'rows': [{'id': 1}], 'truncates': True}, {'rows': [{'id': 2, 'A': 2, 'b': 2}]}]
        self.commit({self.opened(): parts})
        self.assertEqual(self.selected(), [(1, None, 7), (2, 2, 2)])

    def test_a_column_that_only_an_earlier_attempt_has_written_is_reset(self):
        self.sql('CREATE TABLE t (id INT PRIMARY KEY, a INT, own INT)', 'INSERT INTO t VALUES (1, NULL, 5)')
        sink = self.opened()
        with self.assertRaises(ZeroDivisionError):
            self.commit({sink: [{'rows': [{'id': 1, 'a': 1}]}]}, before_commit=lambda: 1 / 0)
        self.write(sink, [{'id': 1, 'a': 1}])
        sink = self.opened(epoch=2)
        self.write(sink, [{'id': 1}], truncates=True)
        self.assertEqual(self.selected(), [(1, None, 5)])
        self.sql('UPDATE t SET a = 6')
        self.write(sink, [{'id': 1}], truncates=True)
        self.assertEqual(self.selected(), [(1, 6, 5)])

    def job(self, name):
        """The sink of a new job."""
        sink = self.endpoint(MySqlSink, id=uuid.uuid4().hex, job_name=name, epoch=1, key=['id'])
        sink.number = sink.open()
        return sink

    def test_a_new_job_asks_about_a_column_that_only_jobs_of_its_name_wrote(self):
        self.sql('CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT, other INT, own INT)')
        for name, field, is_maintained in (('old', 'a', True), ('new', 'b', False), ('rival', 'other', False)):
            sink = self.job(name)
            self.write(sink, [{'id': 1, field: 1}], is_maintained=is_maintained)
            sink.release()
        self.sql('UPDATE t SET own = 5')
        self.write(self.job('new'), [{'id': 1}, {'id': 2, 'b': None}], truncates=True)
        self.assertEqual(self.selected()[0], (1, 1, None, 1, 5))
        self.write(self.job('new'), [{'id': 1}], truncates=True)  # it has no value to lose
        self.write(self.job('new'), [{'id': 1, 'b': 1}], truncates=True)
        self.sql('UPDATE t SET b = 6')
        sink = self.job('new')
        with self.assertRaisesRegex(ConnectorError, "the column 'b'") as refusal:
            self.write(sink, [{'id': 1}], truncates=True)
        sink.close()
        self.sql(str(refusal.exception).partition(' run ')[2])
        self.write(self.job('new'), [{'id': 1}], truncates=True)
        self.assertEqual(self.selected(), [(1, 1, 6, 1, 5)])

    def test_a_job_that_finds_the_table_empty_inherits_no_column(self):
        self.sql('CREATE TABLE t (id INT PRIMARY KEY, a INT)')
        self.write(self.job('old'), [{'id': 1, 'a': 1}])
        self.sql('DELETE FROM t')
        sink = self.job('old')
        self.write(sink, [{'id': 1}])
        self.sql('UPDATE t SET a = 6')
        self.write(sink, [{'id': 1}], truncates=True)
        self.assertEqual(self.selected(), [(1, 6)])

    def test_a_load_that_replaces_the_rows_leaves_no_old_value(self):
        self.sql('CREATE TABLE t (n SERIAL, id INT PRIMARY KEY, discount INT)', 'INSERT INTO t VALUES (7, 1, 5)')
        self.write(self.opened(), [{'id': 1}], truncates=True, is_maintained=False)
        self.assertEqual(self.selected(), [(7, 1, None)])

    def test_values_and_keys_of_each_type_are_compared_exactly(self):
        moment = datetime(2024, 1, 1, microsecond=1000)
        keys = {
            'BIGINT UNSIGNED': (2**64 - 1, 2**64 - 2),
            'DECIMAL(40,10)': (Decimal(f'{10**25}.0000000001'), Decimal(10**25)),
            'FLOAT': (0.1, 0.10000001),
            'DOUBLE': (0.1, 0.10000000000000002),
            'BIT(9)': (256, 1),
            'YEAR': (2024, 2025),
            'VARCHAR(9) CHARSET latin1': ("é'\\", 'a,b'),
            "ENUM('b', 'a')": ('a', 'b'),
            'VARBINARY(9)': (b'\xff', b'\xff\0'),
            'DATE': (date(2024, 1, 1), date(2024, 1, 2)),
            'DATETIME(3)': (moment, moment.replace(microsecond=0)),
            'TIMESTAMP(3) NULL': (moment, moment.replace(microsecond=0)),
            'TIME(6)': (timedelta(hours=-30), timedelta(microseconds=1)),
            **({'UUID': tuple(f'123e4567-e89b-12d3-a456-42661417400{n}' for n in '01')} if IS_MARIADB else {}),
        }
        others = {
            'VARCHAR(9)': ('a', 'A'),
            'TEXT': ('a', 'a '),
            'BLOB': (b'', None),
            'JSON': ({'b': 1, 'a': 'é'}, {'b': 1.5, 'a': 'é'}),
            "SET('a', 'b')": ('a,b', ''),
            'DECIMAL(4,1)': (1.26, 1.36),
            'DATETIME': (moment, datetime(2025, 1, 1)),
        }
        for declaration, (old, new) in {**keys, **others}.items():
            with self.subTest(declaration):
                self.sql('DROP TABLE IF EXISTS t, audit, rainstorm_progress')
                index = ', UNIQUE (v)' if declaration in keys else ''
                self.sql(f'CREATE TABLE t (id INT PRIMARY KEY, v {declaration}{index})')
                sink = self.opened()
                self.write(sink, rows('id v', (1, new)))
                inserted = self.selected()
                self.write(sink, rows('id v', (1, old)))
                events = self.audit()
                for value in (old, new, new):
                    self.write(sink, rows('id v', (1, value)), truncates=True)
                self.assertEqual((self.selected(), events()), (inserted, ['update 1']))
                if index:
                    sink = self.opened(key=['v'])
                    for copy in ([(1, new), (2, old), (3, None)], [(2, old), (3, None)], [(4, new)]):
                        self.write(sink, rows('id v', *copy), truncates=True)
                    self.assertEqual(events(), ['delete 1', 'delete 2', 'delete 3', 'insert 2', 'insert 3', 'insert 4'])

    def test_a_single_row_without_a_key_is_updated(self):
        self.sql('CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, total INT)', NOTES.format('CASCADE'))
        sink = self.opened(key=[])
        self.write(sink, [{'total': 1}], truncates=True)
        self.sql('INSERT INTO notes VALUES (1, 1)')
        self.write(sink, [{'total': 2}], truncates=True)
        with self.assertRaisesRegex(ConnectorError, 'ON DELETE would change notes; give the sink a key'):
            self.write(sink, [{'total': 3}, {'total': 4}], truncates=True)
        self.assertEqual((self.selected(), self.selected('notes')), ([(1, 2)], [(1, 1)]))


class Updates(WritesCase):
    def test_an_update_takes_no_id_and_needs_only_its_own_columns(self):
        self.sql(
            'CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, shop INT UNIQUE, name TEXT NOT NULL, n INT, '
            'twice INT AS (2 * n) STORED)',
            "INSERT INTO t (shop, name) VALUES (10, 'a'), (NULL, 'b')",
        )
        sink, events = self.opened(key=['shop']), self.audit()
        for n in (1, 2):
            self.write(sink, rows('shop n twice', (10, n, 0), (None, n, 0)))
        self.assertEqual(events(), ['update 1', 'update 1', 'update 2', 'update 2'])
        self.write(sink, rows('shop name', (10, 'a'), (20, 'c')))
        self.assertEqual(self.selected(), [(1, 10, 'a', 2, 4), (2, None, 'b', 2, 4), (3, 20, 'c', None, None)])

    def test_more_rows_than_one_statement_takes(self):
        with self.setting('group_concat_max_len', 4):
            sink = self.opened()
        for n, count in ((1, 1500), (2, 2500)):
            self.write(sink, [{'id': number, 'n': n} for number in range(count)])
        self.write(sink, [{'id': number, 'n': 2} for number in range(0, 2500, 2)], truncates=True)
        self.assertEqual(self.selected(), [(number, 2) for number in range(0, 2500, 2)])

    def test_rows_swap_unique_values(self):
        self.sql('CREATE TABLE p (id INT PRIMARY KEY)', 'INSERT INTO p VALUES (1), (2)')
        for declaration, first, second in (
            ('INT UNIQUE', 1, 2),
            ('TINYINT NOT NULL UNIQUE', 126, 127),
            ("VARCHAR(9) NOT NULL UNIQUE, CHECK (v LIKE '%@%')", 'a@b', 'c@d'),
            ('DATE NOT NULL UNIQUE', date(2024, 1, 1), date.max),
            ('TIME NOT NULL UNIQUE', timedelta(0), timedelta(1)),
            ('INT NOT NULL UNIQUE, FOREIGN KEY (v) REFERENCES p (id)', 1, 2),
            ('VARCHAR(9) NOT NULL, folded VARCHAR(9) AS (LOWER(v)) STORED UNIQUE', 'a', 'b'),
        ):
            with self.subTest(declaration):
                self.sql('DROP TABLE IF EXISTS notes, t, rainstorm_progress')
                self.sql(f'CREATE TABLE t (id INT PRIMARY KEY, v {declaration})', NOTES.format('CASCADE'))
                sink = self.opened()
                self.write(sink, rows('id v', (1, first), (2, second)))
                self.sql('INSERT INTO notes SELECT id, id FROM t')
                self.write(sink, rows('id v', (1, second), (2, first)))
                self.assertEqual(self.sql('SELECT id, v FROM t ORDER BY id'), [(1, second), (2, first)])
                self.assertEqual(self.selected('notes'), [(1, 1), (2, 2)])

    def test_an_open_transaction_blocks_no_other_key(self):
        sink = self.opened()
        self.write(sink, rows('id n', (1, 0), (9, 0)))
        others = ('SET innodb_lock_wait_timeout = 1', 'INSERT INTO t VALUES (6, 0)', 'UPDATE t SET n = 2 WHERE id = 9')
        part = {'rows': rows('id n', (1, 1), (5, 1)), 'deletes': [{'id': 7}]}
        self.commit({sink: [part]}, lambda: run(self.session(), *others))
        self.assertEqual(self.selected(), [(1, 1), (5, 1), (6, 0), (9, 2)])


class ForeignKeys(WritesCase):
    def test_a_row_without_its_parent_is_rejected(self):
        self.sql('CREATE TABLE t (id INT PRIMARY KEY, boss INT, FOREIGN KEY (boss) REFERENCES t (id))')
        with self.assertRaises(RejectedRows) as caught:
            self.commit({self.opened(): [{'rows': rows('id boss', (1, 3))}, {'rows': rows('id boss', (2, 9), (3, 1))}]})
        self.assertEqual((list(caught.exception.reasons), self.selected()), ([1], []))

    def test_a_parent_that_another_table_needs_fails_the_job(self):
        self.sql('CREATE TABLE t (id INT PRIMARY KEY)', NOTES.format('RESTRICT'), 'INSERT INTO t VALUES (1), (2)')
        self.sql('INSERT INTO notes VALUES (1, 1)')
        with self.assertRaisesRegex(ConnectorError, 'cannot delete a row of .*notes'):
            self.write(self.opened(), truncates=True)
        self.assertEqual(self.selected(), [(1,), (2,)])

    def test_a_row_whose_key_changes_keeps_its_children(self):
        self.sql('CREATE TABLE t (id INT PRIMARY KEY, own INT)', NOTES.format('CASCADE ON UPDATE CASCADE'))
        self.sql('INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)', 'INSERT INTO notes SELECT id, id FROM t')
        moves = [rows('id', *move) for move in ([(1,), (0,)], [(2,), (1,)], [(0,), (2,)], [(3,), (4,)])]
        self.write(self.opened(), rows('id', (1,), (2,), (4,)), deletes=rows('id', (0,), (3,)), moves=moves)
        self.assertEqual(self.selected(), [(1, 2), (2, 1), (4, 3)])
        self.assertEqual(self.selected('notes'), [(1, 2), (2, 1), (3, 4)])

    def test_a_new_key_does_not_cascade_into_the_keys_of_another_mirror(self):
        self.sql(
            'CREATE TABLE t (id INT PRIMARY KEY)',
            'CREATE TABLE tags (t INT, n INT, PRIMARY KEY (t, n), FOREIGN KEY (t) REFERENCES t (id) ON UPDATE CASCADE)',
            'INSERT INTO t VALUES (1)',
            'INSERT INTO tags VALUES (1, 1), (1, 2)',
        )
        parent = {'rows': [{'id': 2}], 'deletes': [{'id': 1}], 'moves': [rows('id', (1,), (2,))]}
        child = {'rows': rows('t n', (2, 1)), 'deletes': rows('t n', (1, 1), (1, 2))}
        self.commit({self.opened(): [parent], self.opened('tags', key=['t', 'n']): [child]})
        self.assertEqual((self.selected(), self.selected('tags')), ([(2,)], [(2, 1)]))

    def test_random_states_of_tables_that_refer_to_each_other(self):
        """Each state satisfies the constraints. It arrives as changes or as a new copy, in parts and in any order."""
        for seed, action in enumerate(('RESTRICT', 'CASCADE', 'SET NULL')):
            self.sql('SET foreign_key_checks = 0', 'DROP TABLE IF EXISTS a, b, rainstorm_progress')
            for table, other in ('ab', 'ba'):
                self.sql(
                    f'CREATE TABLE {table} (id INT PRIMARY KEY, place INT NOT NULL UNIQUE, boss INT, other INT, '
                    f'own INT, FOREIGN KEY (boss) REFERENCES {table} (id) ON DELETE {action}, '
                    f'FOREIGN KEY (other) REFERENCES {other} (id) ON DELETE {action})'
                )
            random, sinks, old = Random(seed), {name: self.opened(name) for name in 'ab'}, {'a': [], 'b': []}
            for step in range(12):
                ids = {name: random.sample(range(8), random.randint(1, 6)) for name in 'ab'}
                states, parts = {}, {}
                for name, other in ('ab', 'ba'):
                    places = random.sample(range(6), 6)
                    states[name] = [(n, places.pop(), *map(random.choice, (ids[name], ids[other]))) for n in ids[name]]
                    given = rows('id place boss other', *states[name])
                    is_copy = random.random() < 0.5
                    deletes = [] if is_copy else [{'id': n} for n in old[name] if n not in ids[name][:2]]
                    first = {'rows': given[:2], 'deletes': deletes, 'truncates': is_copy}
                    parts[sinks[name]] = [first, {'rows': given[2:]}]
                self.commit(parts)
                for name in 'ab':
                    # A row that was deleted and written again would have lost its mark.
                    marked = [(*row, 1 if row[0] in old[name] else None) for row in sorted(states[name])]
                    self.assertEqual(self.selected(name), marked, (action, step))
                    self.sql(f'UPDATE {name} SET own = 1')
                old = ids


class RequiredPrimaryKeys(WritesCase):
    def test_a_plain_load_and_a_null_key(self):
        mysql = ('sql_require_primary_key', 'sql_generate_invisible_primary_key')
        for name in ('innodb_force_primary_key',) if IS_MARIADB else mysql:
            with self.subTest(name), self.setting(name, 1):
                self.sql('DROP TABLE IF EXISTS plain, early, late, rainstorm_progress')
                sinks = [self.opened('plain', key=[]), self.opened('early'), self.opened('late')]
                self.write(sinks[0], rows('my_row_id', (1,), (1,)))
                for n in range(3):
                    self.write(sinks[1], rows('id n', (None, n)))
                    self.write(sinks[2], rows('id n', (None if n else 1, n)))
                for sink in sinks:
                    sink.close()
                found = [self.selected(table) for table in ('plain', 'early', 'late')]
                self.assertEqual(found, [[(1,), (1,)], [(None, 2)], [(1, 0), (None, 2)]])

    @only_if(not IS_MARIADB)
    def test_a_generated_key_stays_through_a_new_copy(self):
        self.sql('SET sql_generate_invisible_primary_key = ON', 'CREATE TABLE t (id INT UNIQUE, n INT)')
        sink = self.opened()
        for copy in ([(7, 1), (8, 1)], [(8, 2), (9, 2)]):
            self.write(sink, rows('id n', *copy), truncates=True)
        self.assertEqual(self.sql('SELECT my_row_id, id, n FROM t ORDER BY 1'), [(2, 8, 2), (3, 9, 2)])
