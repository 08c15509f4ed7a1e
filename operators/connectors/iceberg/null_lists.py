"""Corrects pyiceberg 0.12, which turns a null list or map of structs into an empty one when it writes or reads it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc
from pyiceberg.io.pyarrow import ArrowProjectionVisitor


def _keeping_nulls(project: Callable[..., Any]) -> Callable[..., Any]:
    def corrected(visitor: Any, iceberg_type: Any, given: Any, *members: Any) -> Any:
        result = project(visitor, iceberg_type, given, *members)
        if result is None or result.null_count == given.null_count:
            return result
        # A null index takes a null.
        return result.take(pc.if_else(given.is_valid(), pa.arange(0, len(given)), None))

    return corrected


ArrowProjectionVisitor.list = _keeping_nulls(ArrowProjectionVisitor.list)
ArrowProjectionVisitor.map = _keeping_nulls(ArrowProjectionVisitor.map)
