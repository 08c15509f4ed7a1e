"""NATS JetStream as a source and as a sink: `nats://[USER@]HOST[:PORT][,HOST]/SUBJECT`."""

from rainstorm.connectors import Connector

from .sink import NatsSink
from .source import NatsSource

connector = Connector(source=NatsSource, sink=NatsSink)
