"""The independent Kafka client of the tests: confluent-kafka and fastavro.

Each line of input is a JSON list of a method's name and its arguments, and is answered with one line.
Bytes are text in which invalid UTF-8 is escaped as lone surrogates.
"""

import contextlib
import datetime
import decimal
import io
import json
import sys
import time

import fastavro
from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    ConsumerGroupTopicPartitions,
    IsolationLevel,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
    admin,
)

TIMEOUT = 90


def to_bytes(text):
    return None if text is None else text.encode('utf-8', 'surrogateescape')


def to_text(data):
    return None if data is None else data.decode('utf-8', 'surrogateescape')


def results(futures):
    return [future.result(TIMEOUT) for future in futures.values()]


def wait_until(condition, what):
    deadline = time.monotonic() + TIMEOUT
    while time.monotonic() < deadline:
        # Brokers answer with errors until they have all learned of a change.
        with contextlib.suppress(KeyError, KafkaException):
            if value := condition():
                return value
        time.sleep(0.05)
    raise TimeoutError(f'waited in vain for {what}')


def python_value(source):
    """Evaluate a literal of a test, which may hold values that JSON lacks."""
    return eval(source, {'datetime': datetime, 'Decimal': decimal.Decimal})


class Client:
    def __init__(self, brokers):
        self.config = {'bootstrap.servers': brokers, 'log_level': 0, 'reconnect.backoff.max.ms': 200}
        self.admin = admin.AdminClient(self.config)
        self.transactions = {}
        self.members = {}

    def create(self, topic, partitions, config=None, replicas=1):
        results(self.admin.create_topics([admin.NewTopic(topic, partitions, replicas, config=config or {})]))
        self._wait_for_partitions(topic, partitions)

    def grow(self, topic, partitions):
        results(self.admin.create_partitions([admin.NewPartitions(topic, partitions)]))
        self._wait_for_partitions(topic, partitions)

    def delete(self, topic):
        results(self.admin.delete_topics([topic]))

    def settings(self, topic):
        """Return the settings that the topic does not inherit."""
        [found] = results(self.admin.describe_configs([admin.ConfigResource('TOPIC', topic)]))
        own = admin.ConfigSource.DYNAMIC_TOPIC_CONFIG
        return {name: entry.value for name, entry in found.items() if admin.ConfigSource(entry.source) == own}

    def configure(self, topic, name, value):
        entry = admin.ConfigEntry(name, value, incremental_operation=admin.AlterConfigOpType.SET)
        resource = admin.ConfigResource('TOPIC', topic, incremental_configs=[entry])
        results(self.admin.incremental_alter_configs([resource]))
        wait_until(lambda: self.settings(topic)[name] == value, f'{name} of {topic}')

    def leaders(self, topic):
        partitions = self.admin.list_topics(timeout=10).topics[topic].partitions
        return [partitions[index].leader for index in sorted(partitions)]

    def _wait_for_partitions(self, topic, count):
        wait_until(lambda: len(self._ends(topic)) == count, f'{count} partitions of {topic}')

    def wait_for_replicas(self):
        """Wait until every replica of every topic is in sync."""

        def are_in_sync():
            topics = self.admin.list_topics(timeout=5).topics.values()
            return all(len(each.isrs) == len(each.replicas) for topic in topics for each in topic.partitions.values())

        wait_until(are_in_sync, 'all replicas')

    def wait_for_new_leader(self, topic, former):
        wait_until(lambda: not {former, -1} & set(self.leaders(topic)), f'a new leader of {topic}')

    def wait_for_markers(self, topic):
        """Wait until no transaction is open. Its markers are written after its commit is answered."""
        wait_until(lambda: self._ends(topic, IsolationLevel.READ_COMMITTED) == self._ends(topic), 'markers')

    def _ends(self, topic, isolation=IsolationLevel.READ_UNCOMMITTED):
        latest = admin.OffsetSpec.latest()
        wanted = {TopicPartition(topic, index): latest for index in range(len(self.leaders(topic)))}
        found = self.admin.list_offsets(wanted, isolation_level=isolation)
        return {partition.partition: future.result(TIMEOUT).offset for partition, future in found.items()}

    def truncate(self, topic, partition, offset):
        results(self.admin.delete_records([TopicPartition(topic, partition, offset)]))

    def restrict(self, topic, operations):
        """Allow the user `test` only these operations on the topic."""
        bindings = [
            admin.AclBinding('TOPIC', topic, 'LITERAL', 'User:test', '*', operation, 'ALLOW')
            for operation in operations
        ]
        results(self.admin.create_acls(bindings))

    def produce(self, topic, messages, config=None):
        self._send(self._producer(config or {}), topic, messages)

    def transact(self, name, topic, messages):
        """Write in the open transaction of the producer `name`, or in a new one."""
        if name not in self.transactions:
            producer = self._producer({'transactional.id': name, 'transaction.timeout.ms': 600_000})
            producer.init_transactions(TIMEOUT)
            producer.begin_transaction()
            self.transactions[name] = producer
        self._send(self.transactions[name], topic, messages)

    def end(self, name, commit):
        producer = self.transactions.pop(name)
        (producer.commit_transaction if commit else producer.abort_transaction)(TIMEOUT)

    def _producer(self, config):
        defaults = {'partitioner': 'murmur2_random', 'enable.idempotence': True, 'retry.backoff.ms': 10}
        return Producer({**self.config, **defaults, 'queue.buffering.max.messages': 0, **config})

    def _send(self, producer, topic, messages):
        errors = []
        producer.list_topics(topic, timeout=TIMEOUT)
        for message in messages:
            producer.produce(
                topic,
                to_bytes(message.get('value')),
                to_bytes(message.get('key')),
                partition=message.get('partition', -1),
                timestamp=message.get('time', 0),
                headers=[(name, to_bytes(value)) for name, value in message.get('headers', [])],
                on_delivery=lambda error, _: error and errors.append(error),
            )
        if producer.flush(TIMEOUT) or errors:
            raise RuntimeError(f'not delivered: {errors[:1]}')

    def consume(self, topic, isolation='read_committed'):
        """Return all that a consumer can read now, by partition and offset."""
        consumer = Consumer({
            **self.config,
            'group.id': 'reader',
            'enable.auto.commit': False,
            'enable.partition.eof': True,
            'check.crcs': True,
            'fetch.wait.max.ms': 10,
            'isolation.level': isolation,
        })
        unread = set(range(len(consumer.list_topics(topic, timeout=TIMEOUT).topics[topic].partitions)))
        consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING) for index in unread])
        messages = []
        while unread:
            message = consumer.poll(TIMEOUT)
            if message is None:
                raise TimeoutError(f'partitions {unread} of {topic} did not end')
            if message.error() is None:
                messages.append({
                    'key': to_text(message.key()),
                    'value': to_text(message.value()),
                    'headers': [(name, to_text(value)) for name, value in message.headers() or []],
                    'time': message.timestamp()[1],
                    'partition': message.partition(),
                    'offset': message.offset(),
                })
            elif message.error().code() == KafkaError._PARTITION_EOF:
                unread.discard(message.partition())
            else:
                raise KafkaException(message.error())
        consumer.close()
        return sorted(messages, key=lambda message: (message['partition'], message['offset']))

    def offsets(self, topic, group):
        """Return the group's offset in each partition, or None."""
        groups = [ConsumerGroupTopicPartitions(group)]
        [found] = wait_until(lambda: results(self.admin.list_consumer_group_offsets(groups)), 'the coordinator')
        offsets = {each.partition: each.offset for each in found.topic_partitions if each.topic == topic}
        return [offsets.get(index) for index in range(len(self.leaders(topic)))]

    def lag(self, topic, group):
        """Return the lag of each partition as `kafka-consumer-groups` computes it, or None without an offset."""
        offsets = self.offsets(topic, group)
        ends = self._ends(topic)
        return [None if offset is None else ends[index] - offset for index, offset in enumerate(offsets)]

    def commit(self, topic, group, offsets):
        partitions = [TopicPartition(topic, index, offset) for index, offset in enumerate(offsets)]
        results(self.admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(group, partitions)]))

    def delete_group(self, group):
        results(self.admin.delete_consumer_groups([group]))

    def join(self, topic, group):
        """Become a member of the group, without committing."""
        member = Consumer({**self.config, 'group.id': group, 'enable.auto.commit': False})
        self.members[group] = member
        member.subscribe([topic])

        def is_assigned():
            member.poll(0)
            return member.assignment()

        wait_until(is_assigned, f'an assignment in {group}')

    def leave(self, group):
        self.members.pop(group).close()

    def encode_avro(self, schema, schema_id, source):
        data = io.BytesIO()
        fastavro.schemaless_writer(data, schema, python_value(source))
        return to_text(b'\0' + schema_id.to_bytes(4, 'big') + data.getvalue())

    def compare_avro(self, schema, text, source):
        """Return the schema id and None if the message holds that value, or else the value that it holds."""
        data = to_bytes(text)
        value = fastavro.schemaless_reader(io.BytesIO(data[5:]), schema)
        return [int.from_bytes(data[:5], 'big'), None if value == python_value(source) else repr(value)]


def main():
    client = Client(sys.argv[1])
    for line in sys.stdin:
        method, *arguments = json.loads(line)
        try:
            answer = {'result': getattr(client, method)(*arguments)}
        except Exception as error:
            answer = {'error': f'{method}: {error!r}'}
        print(json.dumps(answer), flush=True)


main()
