"""pathway_job.py OUTPUT COMMIT_MS: the query of changes.py. Without a licence key, Pathway sends no telemetry."""

import sys

import pathway as pw

pw.set_license_key(None)
pw.set_monitoring_config(server_endpoint=None)
commit_ms = int(sys.argv[2])


class Change(pw.Schema):  # type: ignore[misc]
    lsn: int
    order: int
    customer: int = pw.column_definition(default_value=-1)
    cents: int = pw.column_definition(default_value=0)


paths = {'order': '/before/id', 'customer': '/after/customer', 'cents': '/after/cents'}
changes = pw.io.jsonlines.read('changes', schema=Change, json_field_paths=paths, autocommit_duration_ms=commit_ms)
customers = pw.io.csv.read('customers.csv', schema=pw.schema_from_types(number=int, region=str), mode='static')
# stream_to_table() applies the changes of one batch in any order. A deleted order has no customer.
orders = changes.groupby(changes.order).reduce(
    customer=pw.reducers.argmax(changes.lsn, changes.customer), cents=pw.reducers.argmax(changes.lsn, changes.cents)
)
joined = orders.join(customers, orders.customer == customers.number).select(customers.region, orders.cents)
totals = joined.groupby(joined.region).reduce(joined.region, n=pw.reducers.count(), total=pw.reducers.sum(joined.cents))
pw.io.jsonlines.write(totals, sys.argv[1])
pw.run(monitoring_level=pw.MonitoringLevel.NONE, with_http_server=False, default_logging=False)
