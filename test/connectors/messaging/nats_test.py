"""The NATS connector against real servers, without the engine."""

from __future__ import annotations

import base64
import json
import re
import socket
import ssl
import time
import unittest
from itertools import product
from typing import Any
from unittest.mock import patch

import nkeys
from driving import Driving, ids, numbered, skipping
from nacl.signing import SigningKey
from servers import Nats, free_port

from connectors.nats import NatsSink, NatsSource
from connectors.nats.subjects import includes, is_renamed, overlaps
from rainstorm.connectors import (
    BadRecord,
    Batch,
    ConfigError,
    ConnectorError,
    RejectedRows,
    TemporaryError,
    Unavailable,
)

server = Nats()
WINDOW_SECONDS = 0.1


def setUpModule() -> None:
    server.start()
    unittest.addModuleCleanup(server.close)


def batch(number: int, numbers: range) -> Batch:
    return Batch(number, [{'id': n} for n in numbers])


class Sources(Driving):
    def setUp(self) -> None:
        super().setUp()
        self.new_stream()

    def new_stream(self) -> None:
        self.name = server.create()
        self.subject = f'{self.name}.a'

    def context(self, follow: bool = False, **options: Any) -> Any:
        return self.checked(NatsSource, server.url(self.subject), follow, **options)

    def remove(self, until: int) -> None:
        server.manage(lambda js: js.purge_stream(self.name, seq=until + 1))

    def test_a_bounded_source_reads_its_subject_up_to_the_end_at_submission(self) -> None:
        server.add(self.subject, numbered(range(1500)))
        server.add(f'{self.name}.other', numbered([-1]))
        server.add(self.subject, numbered(range(1500, 2500)))
        context = self.context()
        server.add(self.subject, numbered([-2]))
        first = self.reading(NatsSource, context)
        rows = first.take(1)
        rows += self.reading(NatsSource, context, first.position).take()
        self.assertEqual(ids(rows), list(range(2500)))

    def test_large_messages_arrive_in_several_requests(self) -> None:
        server.add(self.subject, [json.dumps({'id': n, 'text': 'x' * 60_000}).encode() for n in range(300)])
        self.assertEqual(ids(self.reading(NatsSource, self.context()).take()), list(range(300)))

    def test_following_part_of_a_stream_with_a_limit_for_each_subject_needs_consent(self) -> None:
        name = server.create(max_msgs_per_subject=3)
        server.add(f'{name}.a', numbered(range(2)))
        with self.assertRaisesRegex(ConnectorError, 'limits the messages of each subject.*onGap=skip'):
            self.checked(NatsSource, server.url(f'{name}.a'), follow=True)
        for subject, follow, on_gap in (('a', True, 'skip'), ('*', True, 'fail'), ('a', False, 'fail')):
            context = self.checked(NatsSource, server.url(f'{name}.{subject}'), follow, onGap=on_gap)
            self.assertEqual(ids(self.reading(NatsSource, context).take()), [0, 1])

    def test_latest_starts_at_submission(self) -> None:
        server.add(self.subject, numbered([0]))
        context = self.context(follow=True, start='latest')
        server.add(self.subject, numbered([1]))
        self.assertEqual(ids(self.reading(NatsSource, context).take()), [1])

    def test_removed_messages_fail_the_job_unless_it_skips_them(self) -> None:
        for follow, removed in ((True, 4), (True, 6), (False, 4), (False, 6)):
            with self.subTest(follow=follow, removed=removed):
                self.new_stream()
                self.gaps.clear()
                server.add(self.subject, numbered([1, 2]))
                first = self.reading(NatsSource, self.context())
                first.take()
                server.add(self.subject, numbered([3, 4, 5, 6]))
                context = self.context(follow)
                self.remove(removed)
                with self.assertRaisesRegex(ConnectorError, f'messages 3 to {removed} .*onGap=skip'):
                    self.reading(NatsSource, context, first.position).take()
                rest = self.reading(NatsSource, skipping(context), first.position).take()
                self.assertEqual((ids(rest), len(self.gaps)), (list(range(removed + 1, 7)), 1))

    def test_a_job_that_began_with_an_empty_stream_notices_removed_messages(self) -> None:
        context = self.context(follow=True)
        first = self.reading(NatsSource, context)
        first.take()
        server.add(self.subject, numbered([1, 2]))
        self.remove(1)
        with self.assertRaisesRegex(ConnectorError, 'messages 1 to 1'):
            self.reading(NatsSource, context, first.position).take()

    def test_a_running_source_notices_removed_messages(self) -> None:
        server.add(self.subject, numbered(range(1500)))
        reading = self.reading(NatsSource, self.context(follow=True))
        reading.take(1)
        self.remove(1200)
        with self.assertRaisesRegex(ConnectorError, 'messages 1001 to 1200'):
            reading.take()

    def test_the_removal_of_other_subjects_is_no_gap(self) -> None:
        server.add(self.subject, numbered([1]))
        server.add(f'{self.name}.other', numbered([2, 3]))
        context = self.context(follow=True)
        first = self.reading(NatsSource, context)
        first.take()
        server.add(self.subject, numbered([4]))
        self.remove(3)
        self.assertEqual(ids(self.reading(NatsSource, context, first.position).take()), [4])

    def test_a_purge_of_one_subject_costs_no_message_of_another(self) -> None:
        """NATS 2.9 moves every consumer that matches the subject to the end of the stream."""
        server.manage(lambda js: js.update_stream(name=self.name, subjects=[f'{self.name}.*', f'{self.name}.x.y']))
        context = self.checked(NatsSource, server.url(f'{self.name}.*'), follow=True)
        reading = self.reading(NatsSource, context)
        reading.take()
        for number, subject in enumerate('aba'):
            server.add(f'{self.name}.{subject}', numbered([number]))
        server.manage(lambda js: js.purge_stream(self.name, subject=f'{self.name}.b'))
        try:
            rows = reading.take(2)
        except TemporaryError:
            rows = self.reading(NatsSource, context, reading.position).take()
        self.assertEqual(ids(rows), [0, 2])

    def test_a_reader_of_the_whole_stream_notices_a_deletion_in_the_middle(self) -> None:
        server.add(self.subject, numbered([1, 2, 3]))
        server.manage(lambda js: js.delete_msg(self.name, 2))
        context = self.checked(NatsSource, server.url(f'{self.name}.>'), follow=True)
        first = self.reading(NatsSource, context)
        self.assertEqual(ids(first.take()), [1, 3])
        server.add(self.subject, numbered([4, 5, 6]))
        server.manage(lambda js: js.delete_msg(self.name, 5))
        with self.assertRaisesRegex(ConnectorError, 'messages 5 to 5'):
            self.reading(NatsSource, context, {**first.position, 'after': 1, 'last': None}).take()

    def test_a_subject_that_has_moved_to_another_stream_fails_the_job(self) -> None:
        reading = self.reading(NatsSource, self.context(follow=True))
        reading.take()
        server.manage(lambda js: js.update_stream(name=self.name, subjects=[f'{self.name}.b']))
        server.manage(lambda js: js.add_stream(name=server.new_name(), subjects=[self.subject]))
        with patch('connectors.nats.source._SUBJECT_SECONDS', 0), self.assertRaisesRegex(ConnectorError, 'has moved'):
            reading.take()

    def test_a_message_with_a_malformed_subject_or_header_is_read(self) -> None:
        name = self.name.encode()
        with socket.create_connection(('127.0.0.1', server.port)) as raw, raw.makefile('rb') as answers:
            raw.sendall(b'CONNECT {"headers": true, "verbose": false}\r\nSUB stored 1\r\n')
            raw.sendall(b'PUB %s.\xff stored 1\r\n1\r\nHPUB %s.a stored 6 7\r\nab\r\n\r\n2\r\n' % (name, name))
            next(line for line in answers if re.search(rb'"seq": ?2', line))
        context = self.checked(NatsSource, server.url(f'{self.name}.*'))
        self.assertEqual(self.reading(NatsSource, context).take(), [b'1', b'2'])

    def test_a_recreated_stream_is_noticed_however_long_it_is(self) -> None:
        for count, removed in ((1, 0), (5, 0), (5, 2)):
            with self.subTest(count=count, removed=removed):
                self.new_stream()
                self.warnings.clear()
                server.add(self.subject, numbered([-1, -2]))
                context = self.context(follow=True)
                first = self.reading(NatsSource, context)
                first.take()
                server.manage(lambda js: js.delete_stream(self.name))
                server.create(self.name)
                server.add(self.subject, numbered(range(count)))
                if removed:
                    self.remove(removed)
                with self.assertRaisesRegex(ConnectorError, 'was recreated'):
                    self.reading(NatsSource, context, first.position).take()
                rows = self.reading(NatsSource, skipping(context), first.position).take()
                self.assertEqual(ids(rows), list(range(removed, count)))

    def test_a_running_source_notices_that_its_stream_is_gone(self) -> None:
        reading = self.reading(NatsSource, self.context(follow=True))
        reading.take()
        server.manage(lambda js: js.delete_stream(self.name))
        with self.assertRaises(ConnectorError):
            reading.take()

    def test_restarts_and_edits_do_not_look_like_a_new_stream(self) -> None:
        server.add(self.subject, numbered([1]))
        context = self.context(follow=True)
        first = self.reading(NatsSource, context)
        first.take()
        for limit in (100, 200):
            server.stop()
            server.start()
            settings = {'name': self.name, 'subjects': [f'{self.name}.*'], 'max_msgs': limit}
            server.manage(lambda js, settings=settings: js.update_stream(**settings))
        with self.assertRaises(Unavailable):
            first.take()
        server.add(self.subject, numbered([2]))
        self.assertEqual(ids(self.reading(NatsSource, context, first.position).take()), [2])

    def test_a_stream_with_too_many_consumers_is_tried_again(self) -> None:
        context = self.checked(NatsSource, server.url(f'{server.create(max_consumers=1)}.a'), follow=True)
        self.reading(NatsSource, context).take()
        self.assertRaisesRegex(TemporaryError, 'maximum consumers', self.reading(NatsSource, context).take)

    def test_the_subject_becomes_a_field(self) -> None:
        server.add(self.subject, [b'{"n": 0.10}\n', b'{ }', b'7', b'{"on": 1}'])
        context = self.checked(NatsSource, server.url(f'{self.name}.>'), subjectField='on')
        rows = self.reading(NatsSource, context).take()
        added = f'"on":"{self.subject}"}}'.encode()
        self.assertEqual(rows[:2], [b'{"n": 0.10,' + added, b'{ ' + added])
        self.assertEqual(list(map(type, rows[2:])), [BadRecord, BadRecord])

    def test_what_cannot_be_read_is_refused(self) -> None:
        queue = server.create(retention='workqueue')
        for url, kind, message in (
            (server.url('nowhere'), ConnectorError, 'no stream has the subject'),
            (server.url('*.a'), ConfigError, 'each have a part'),
            (server.url(f'{queue}.a'), ConnectorError, 'workqueue retention'),
            (server.url('a.>.b'), ConfigError, 'not a subject'),
            (server.url(''), ConfigError, 'not valid'),
            (f'nats://127.0.0.1:{free_port()}/a', Unavailable, ''),
        ):
            with self.subTest(url), self.assertRaisesRegex(kind, message):
                self.checked(NatsSource, url)

    def test_any_server_of_the_url_will_do(self) -> None:
        self.checked(NatsSource, f'nats://127.0.0.1:{free_port()},127.0.0.1:{server.port}/{self.subject}')


class Sinks(Driving):
    def context(self, **settings: Any) -> Any:
        self.name = server.create(**settings)
        return self.checked(NatsSink, server.url(f'{self.name}.a'))

    def test_a_part_of_a_batch_is_completed_after_the_duplicate_window(self) -> None:
        context = self.context(duplicate_window=WINDOW_SECONDS)
        first = self.opened(NatsSink, context)
        self.call(first.write(batch(1, range(2))))
        self.call(first.write(batch(2, range(2, 1500))))
        server.add(f'{self.name}.a', numbered([-1] * 3000))
        self.outlast_window()
        self.call(self.opened(NatsSink, context).write(batch(2, range(2, 2500))))
        self.assertEqual([n for n in ids(server.read(self.name)) if n >= 0], list(range(2500)))

    def test_a_paused_attempt_repeats_nothing_after_the_duplicate_window(self) -> None:
        context = self.context(duplicate_window=WINDOW_SECONDS)
        paused = self.opened(NatsSink, context)
        self.call(paused.write(batch(1, range(2))))
        successor = self.opened(NatsSink, context)
        self.call(successor.write(batch(2, range(2, 4))))
        self.call(successor.write(batch(3, range(4, 6))))
        self.outlast_window()
        self.call(paused.write(batch(2, range(2, 4))))
        self.assertEqual(ids(server.read(self.name)), list(range(6)))

    def test_a_work_queue_gets_a_repeated_batch_once(self) -> None:
        context = self.context(retention='workqueue')
        for _ in range(2):
            self.call(self.opened(NatsSink, context).write(batch(1, range(3))))
        self.assertEqual(server.manage(lambda js: js.stream_info(self.name)).state.messages, 3)

    def test_a_full_stream_gets_the_rest_once_it_has_room(self) -> None:
        context = self.context(max_msgs=3, discard='new')
        with self.assertRaisesRegex(TemporaryError, 'maximum messages'):
            self.call(self.opened(NatsSink, context).write(batch(1, range(5))))
        server.manage(lambda js: js.update_stream(name=self.name, subjects=[f'{self.name}.*']))
        self.call(self.opened(NatsSink, context).write(batch(1, range(5))))
        self.assertEqual(ids(server.read(self.name)), list(range(5)))

    def test_a_message_above_the_limit_of_the_stream_is_rejected(self) -> None:
        sink = self.opened(NatsSink, self.context(max_msg_size=1000))
        with self.assertRaises(RejectedRows) as raised:
            self.call(sink.write(Batch(1, ['x' * 870, 'x' * 871])))
        self.assertEqual((list(raised.exception.reasons), server.read(self.name)), ([1], []))
        self.call(sink.write(Batch(1, ['x' * 870])))

    def test_a_deleted_stream_takes_no_batch(self) -> None:
        sink = self.opened(NatsSink, self.context())
        self.call(sink.write(batch(1, range(1))))
        server.manage(lambda js: js.delete_stream(self.name))
        with self.assertRaisesRegex(Unavailable, 'no stream'):
            self.call(sink.write(batch(2, range(1))))

    def outlast_window(self) -> None:
        """Until the server has forgotten the id of a message that is newer than all others."""
        headers = {'Nats-Msg-Id': 'probe'}

        async def probe(js: Any) -> None:
            await js.publish(f'{self.name}.probe', b'{}', headers=headers)
            while (await js.publish(f'{self.name}.probe', b'{}', headers=headers)).duplicate:
                time.sleep(WINDOW_SECONDS / 10)
            await js.purge_stream(self.name, subject=f'{self.name}.probe')

        server.manage(probe)


class Subjects(unittest.TestCase):
    def test_wildcards_compare_as_the_sets_that_they_match(self) -> None:
        names = ['.'.join(tokens) for size in (1, 2, 3) for tokens in product('abc', repeat=size)]
        patterns = ['>', *'ab*', *map('.'.join, product('ab*', 'ab*>'))]
        expressions = {each: each.replace('.', r'\.').replace('*', r'\w').replace('>', '.+') for each in patterns}
        matched = {each: {name for name in names if re.fullmatch(expressions[each], name)} for each in patterns}
        for first, second in product(patterns, repeat=2):
            expected = matched[first] >= matched[second], bool(matched[first] & matched[second])
            self.assertEqual((includes(first, second), overlaps(first, second)), expected, (first, second))

    def test_a_transform_matters_if_it_moves_messages_out_of_the_subject(self) -> None:
        config = {'subject_transform': {'src': 'shop.in.*', 'dest': 'shop.out.{{wildcard(1)}}'}}
        subjects = ('shop.in.a', 'shop.in.>', 'shop.>', 'shop.other')
        self.assertEqual([is_renamed(subject, config) for subject in subjects], [True, True, False, False])


class Logins(Driving):
    def start(self, secured: Nats) -> Nats:
        secured.start()
        self.addCleanup(secured.close)
        secured.create('orders')
        return secured

    def test_tls_passwords_and_permissions(self) -> None:
        def login(own: Nats) -> dict[str, Any]:
            tls = ssl.create_default_context(cafile=own.folder / 'cert.pem')
            tls.load_cert_chain(own.folder / 'cert.pem', own.folder / 'key.pem')
            return {'user': 'app', 'password': 'right', 'tls': tls}

        reader = '{ user: reader, password: right, permissions: { publish: "$JS.API.>" } }'
        users = f'authorization {{ users: [{{ user: app, password: right }}, {reader}] }}'
        tls = 'tls { cert_file: cert.pem, key_file: key.pem, ca_file: cert.pem, verify: true, timeout: 60 }'
        secured = self.start(Nats(f'{users}\n{tls}', login))
        cert, key = str(secured.folder / 'cert.pem'), str(secured.folder / 'key.pem')
        right = {'password': 'right', 'ca': cert, 'cert': cert, 'key': key}
        url = f'nats+tls://app@127.0.0.1:{secured.port}/orders.a'
        self.call(self.opened(NatsSink, self.checked(NatsSink, url, **right)).write(batch(1, range(2))))
        url = url.replace('app@', 'reader@')
        self.assertEqual(ids(self.reading(NatsSource, self.checked(NatsSource, url, **right)).take()), [0, 1])
        with self.assertRaisesRegex(ConnectorError, 'permissions violation'):
            self.call(self.opened(NatsSink, self.checked(NatsSink, url, **right)).write(batch(2, range(1))))
        for wrong, message in (
            ({'password': 'wrong'}, 'refuses the login'),
            ({'password': None}, 'has no password'),
            ({'ca': None}, 'not trusted'),
            ({'ca': 'missing.pem'}, 'cannot load'),
        ):
            with self.subTest(wrong), self.assertRaisesRegex(ConnectorError, message) as raised:
                self.checked(NatsSource, url, **{**right, **wrong})
            self.assertNotIsInstance(raised.exception, Unavailable)

    def test_tls_is_never_given_up(self) -> None:
        with self.assertRaisesRegex(ConnectorError, 'does not offer TLS'):
            self.checked(NatsSource, f'nats+tls://127.0.0.1:{server.port}/a')

    def test_a_rotated_password_ends_the_connection_but_not_the_job(self) -> None:
        settings = 'authorization {{ users = [{{ user: app, password: {} }}] }}'
        secured = self.start(Nats(settings.format('old'), lambda _: {'user': 'app', 'password': 'old'}))
        url = f'nats://app@127.0.0.1:{secured.port}/{secured.create()}.a'
        reading = self.reading(NatsSource, self.checked(NatsSource, url, follow=True, password='old'))
        reading.take()
        secured.reload(settings.format('new'))
        self.assertRaises(Unavailable, reading.take, 1)

    def test_a_token(self) -> None:
        url = self.start(Nats('authorization { token: right }', lambda _: {'token': 'right'})).url('orders.a')
        self.checked(NatsSource, url, token='right')
        with self.assertRaisesRegex(ConnectorError, 'refuses the login'):
            self.checked(NatsSource, url, token='wrong')

    def test_a_creds_file(self) -> None:
        prefixes = (nkeys.PREFIX_BYTE_OPERATOR, nkeys.PREFIX_BYTE_ACCOUNT, nkeys.PREFIX_BYTE_USER)
        operator, account, user = map(new_key, prefixes)
        system = new_key(nkeys.PREFIX_BYTE_ACCOUNT)
        unlimited = dict.fromkeys(('subs', 'data', 'payload'), -1)
        limits = {**unlimited, **dict.fromkeys(('conn', 'mem_storage', 'disk_storage', 'streams', 'consumer'), -1)}
        accounts = {
            account.public_key.decode(): jwt(operator, account, 'account', limits=limits),
            system.public_key.decode(): jwt(operator, system, 'account'),
        }
        settings = f"""operator: {jwt(operator, operator, 'operator')}
            system_account: {system.public_key.decode()}
            resolver: MEMORY
            resolver_preload: {json.dumps(accounts)}"""
        parts = {'NATS USER JWT': jwt(account, user, 'user', **unlimited), 'USER NKEY SEED': user.seed.decode()}
        creds = ''.join(f'-----BEGIN {name}-----\n{text}\n------END {name}------\n\n' for name, text in parts.items())
        secured = Nats(settings, lambda own: {'user_credentials': str(own.folder / 'app.creds')})
        (secured.folder / 'app.creds').write_text(creds)
        url = self.start(secured).url('orders.a')
        self.checked(NatsSource, url, creds=creds)
        with self.assertRaisesRegex(ConnectorError, 'refuses the login'):
            self.checked(NatsSource, url)


def new_key(prefix: int) -> Any:
    return nkeys.from_seed(nkeys.encode_seed(SigningKey.generate().encode(), prefix))


def jwt(issuer: Any, subject: Any, kind: str, **claims: Any) -> str:
    def encoded(data: bytes) -> str:
        return base64.urlsafe_b64encode(data).decode().rstrip('=')

    names = {'iss': issuer.public_key.decode(), 'sub': subject.public_key.decode()}
    parts = ({'typ': 'JWT', 'alg': 'ed25519-nkey'}, {**names, 'iat': 1, 'nats': {'type': kind, 'version': 2, **claims}})
    signed = '.'.join(encoded(json.dumps(part).encode()) for part in parts)
    return f'{signed}.{encoded(issuer.sign(signed.encode()))}'


if __name__ == '__main__':
    unittest.main()
