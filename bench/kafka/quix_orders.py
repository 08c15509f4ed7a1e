"""quix_orders.py BROKER INPUT OUTPUT RESULTS: the job in Quix Streams, exactly-once, until it has so many results."""

import sys

from order_steps import is_paid, reshape
from quixstreams import Application

broker, source, sink, results = sys.argv[1:]
app = Application(
    broker_address=broker,
    consumer_group=sink,
    auto_offset_reset='earliest',
    processing_guarantee='exactly-once',
    loglevel='WARNING',
)
orders = app.dataframe(app.topic(source))
orders = orders.filter(is_paid).apply(reshape)
orders.to_topic(app.topic(sink))
app.run(count=int(results), collect=False)
