"""MQTT as a source and as a sink: `mqtt://[USER@]HOST[:PORT]/TOPIC`."""

from rainstorm.connectors import Connector

from .sink import MqttSink
from .source import MqttSource

connector = Connector(source=MqttSource, sink=MqttSink)
