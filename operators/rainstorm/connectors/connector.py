"""What a connector's module declares."""

from __future__ import annotations

from dataclasses import dataclass

from .sink import Sink
from .source import Source


@dataclass(frozen=True)
class Connector:
    """The source and the sink of one URL scheme. Assign it to the variable `connector` of the connector's module.

    Every process of a job imports that module, so import a large client library inside the methods that use it.

    Args:
        source: The class that reads such URLs.
        sink: The class that writes them.
        install: The command that installs the client library, which RainStorm shows if an import fails.

    Example:
        >>> from rainstorm.connectors import Connector, Source
        >>> class Stream(Source): ...
        >>> connector = Connector(source=Stream, install='pip install redis')
    """

    source: type[Source] | None = None
    sink: type[Sink] | None = None
    install: str | None = None
