"""client.py BROKER COMMAND ARGUMENT...: the independent producer and consumer. Prints its answer as JSON."""

import json
import multiprocessing
import sys
import time
import zlib
from collections.abc import Callable

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition, admin
from order_steps import Order, is_paid, reshape

PARTITIONS = 3
COUNTRIES = ['de', 'fr', 'us', 'br', 'in', 'jp', 'ke']
SILENCE_SECONDS = 30
CONFIG = {'bootstrap.servers': sys.argv[1], 'log_level': 0}


def order(number: int, created: float = 1_800_000_000.5) -> Order:
    return {
        'id': number,
        'customer': f'customer-{number * 7919 % 100_000}',
        'country': COUNTRIES[number % len(COUNTRIES)],
        'status': 'cancelled' if number % 4 == 0 else 'paid',
        'price': number % 9973 / 4,
        'quantity': 1 + number % 5,
        'created': created,
    }


def expected_ids(count: str) -> list[int]:
    return [number for number in range(int(count)) if is_paid(order(number))]


def create(*topics: str) -> None:
    client = admin.AdminClient(CONFIG)
    for future in client.create_topics([admin.NewTopic(topic, PARTITIONS, 1) for topic in topics]).values():
        future.result()


def fill(topic: str, count: str) -> int:
    """Write the orders, and return how many results they have."""
    producer = Producer({**CONFIG, 'enable.idempotence': True, 'queue.buffering.max.messages': 0})
    for number in range(int(count)):
        producer.produce(topic, json.dumps(order(number)), partition=number % PARTITIONS)
    if producer.flush(SILENCE_SECONDS):
        sys.exit('the broker did not take every order')
    return len(expected_ids(count))


def read(topic: str, count: int) -> list[tuple[bytes, float]]:
    """The committed messages with their arrival times: at least `count`, and then up to the end of the topic."""
    settings = {'group.id': 'bench', 'enable.auto.commit': False, 'enable.partition.eof': True}
    consumer = Consumer({**CONFIG, **settings, 'isolation.level': 'read_committed', 'fetch.queue.backoff.ms': 5})
    consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING) for index in range(PARTITIONS)])
    arrived: list[tuple[bytes, float]] = []
    ended: set[int] = set()
    while len(arrived) < count or len(ended) < PARTITIONS:
        message = consumer.poll(SILENCE_SECONDS)
        if message is None:
            sys.exit(f'{topic} has {len(arrived)} results instead of {count}')
        if message.error() is None:
            arrived.append((message.value(), time.time()))
            ended.discard(message.partition())
        elif message.error().code() == KafkaError._PARTITION_EOF:
            ended.add(message.partition())
        else:
            sys.exit(str(message.error()))
    consumer.close()
    return arrived


def digest(topic: str, count: str) -> int:
    """A checksum of the values that ignores their order."""
    return sum(zlib.crc32(value) for value, _ in read(topic, int(count)))


def checked(arrived: list[tuple[bytes, float]], ids: list[int]) -> list[Order]:
    """The results in order of arrival. Exits unless each of the orders `ids` has its result exactly once."""
    results: list[Order] = json.loads(b'[%b]' % b','.join(value for value, _ in arrived))
    if sorted(result['id'] for result in results) != ids:
        sys.exit('results are missing or duplicated')
    for result in results:
        if result != reshape(order(result['id'], result['created'])):
            sys.exit(f'wrong result: {result}')
    return results


def check(topic: str, count: str) -> int:
    ids = expected_ids(count)
    return len(checked(read(topic, len(ids)), ids))


def distinct(topic: str, count: str) -> int:
    return len({value for value, _ in read(topic, int(count))})


def send_steadily(topic: str, count: int, rate: int) -> None:
    producer = Producer({**CONFIG, 'enable.idempotence': True})
    producer.list_topics(topic)
    start, sent = time.monotonic(), 0
    while sent < count:
        time.sleep(0.001)
        due = min(count, int((time.monotonic() - start) * rate))
        for number in range(sent, due):
            producer.produce(topic, json.dumps(order(number, time.time())), partition=number % PARTITIONS)
        sent = due
        producer.poll(0)
    producer.flush()


def latency(source: str, sink: str, count: str, rate: str, warm_up: str) -> list[float]:
    """Milliseconds from each order's `produce` to its result's `poll`, sorted, without the first `warm_up` orders."""
    ids = expected_ids(count)
    sender = multiprocessing.Process(target=send_steadily, args=(source, int(count), int(rate)))
    sender.start()
    arrived = read(sink, len(ids))
    sender.join()
    pairs = zip(checked(arrived, ids), arrived)
    return sorted(1000 * (at - result['created']) for result, (_, at) in pairs if result['id'] >= int(warm_up))


if __name__ == '__main__':
    commands: dict[str, Callable[..., object]] = {
        command.__name__: command for command in (create, fill, check, digest, distinct, latency)
    }
    print(json.dumps(commands[sys.argv[2]](*sys.argv[3:])))
