"""Recognizes classes of other modules without importing them, which would slow down every start."""

from __future__ import annotations

import sys


def is_subclass(kind: type, module: str, name: str) -> bool:
    """Whether `kind` derives from `module.name`. It cannot unless the module has been imported already."""
    base = getattr(sys.modules.get(module), name, None)
    return isinstance(base, type) and issubclass(kind, base)
