"""Stores the code of lambdas and local functions, such as the one in `defaultdict(lambda: 0)`.

Bytecode crashes any other version of Python, and so can `marshal.loads`. It is therefore stored with the version
that wrote it and with its source text, which other versions compile:

    marshalled code | source | length of the source (u32) | magic number of the interpreter | MARK

Earlier releases read this too, since `marshal` ignores what follows the code. They wrote the code alone. Such code is
never loaded; the same function is looked up in the present source of its module instead.
"""

from __future__ import annotations

import ast
import marshal
import sys
from functools import lru_cache
from importlib.util import MAGIC_NUMBER
from types import CodeType

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any

MARK = b'\0rainstorm'
_sources: dict[tuple[str, CodeType], str] = {}  # of code that was restored


@lru_cache(maxsize=1024)
def dump_code(module: str, code: CodeType) -> bytes:
    source = (_sources.get((module, code)) or _source_of(module, code)).encode()
    return marshal.dumps(code) + source + len(source).to_bytes(4, 'little') + MAGIC_NUMBER + MARK


@lru_cache(maxsize=1024)
def load_code(module: str, stored: bytes) -> CodeType:
    if not stored.endswith(MARK):
        return _present_code(module, _Unmarshaller(stored).read())
    end = len(stored) - len(MARK) - len(MAGIC_NUMBER) - 4
    source = stored[end - int.from_bytes(stored[end : end + 4], 'little') : end].decode()
    code: CodeType
    if stored.startswith(MAGIC_NUMBER, end + 4):
        code = marshal.loads(stored)
    elif source:
        code = _compiled(source, getattr(sys.modules[module], '__file__', module))
    else:
        raise ValueError(f'another version of Python stored a lambda of {module}, whose source was not available')
    for inner in _with_nested(code):
        _sources[module, inner] = source if inner is code else _source_in(source, inner, False)
    return code


def _module_source(module: str) -> str:
    try:
        with open(sys.modules[module].__file__ or '', 'rb') as file:
            data = file.read()
    except (AttributeError, KeyError, OSError):
        return ''
    from importlib.util import decode_source

    return decode_source(data) if b'\0' not in data else ''


def _source_of(module: str, code: CodeType) -> str:
    """Empty if the module has no source, or if the file no longer has this function."""
    try:
        return _source_in(_module_source(module), code, True)
    except SyntaxError:
        return ''


def _source_in(text: str, code: CodeType, has_lines: bool) -> str:
    """A definition that binds the free variables of `code`, and then defines it as it is in `text`."""
    tree = ast.parse(text)
    imported = [node for node in tree.body if isinstance(node, (ast.Import, ast.ImportFrom))]
    for node in ast.walk(tree):
        if not isinstance(node, (ast.Lambda, ast.FunctionDef)) or getattr(node, 'name', '<lambda>') != code.co_name:
            continue
        if has_lines and min(one.lineno for one in [node, *getattr(node, 'decorator_list', ())]) != code.co_firstlineno:
            continue
        body = ast.unparse(node).replace('\n', '\n ')
        source = f'def _({", ".join(code.co_freevars)}):\n {body}\n'
        # A call of `module.function` compiles differently if the file imports `module`.
        for header in ('', ''.join(f'{ast.unparse(one)}\n' for one in imported)):
            if _behaviour(_compiled(header + source, '')) == _behaviour(code):
                return header + source
    return ''


def _compiled(source: str, file: str) -> CodeType:
    """Default values are compiled before the function, so it is the last code in `_`."""
    code = compile(source, file, 'exec', dont_inherit=True)
    for _ in range(2):
        code = [one for one in code.co_consts if isinstance(one, CodeType)][-1]
    return code


def _behaviour(code: CodeType) -> tuple[Any, ...]:
    constants = [_behaviour(one) if isinstance(one, CodeType) else (type(one), one) for one in code.co_consts]
    constants = [one for one in constants if not (one[0] is str and '<locals>' in one[1])]  # qualified names, to 3.10
    return code.co_code, code.co_names, code.co_varnames, code.co_freevars, constants


def _with_nested(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _with_nested(constant)


class _StoredCode:
    name: str
    line: int
    bytecode: bytes
    constants: tuple[Any, ...]
    names: tuple[str, ...]
    free: tuple[str, ...]


def _literals(constants: tuple[Any, ...]) -> set[Any]:
    """The constants that do not depend on the version of Python, for the most part."""
    return {(type(one), one) for one in constants if type(one) in (int, float, str) and '<locals>' not in str(one)}


def _present_code(module: str, stored: _StoredCode) -> CodeType:
    """The function with the same names. Constants, bytecode and the line decide between several."""
    whole = compile(_module_source(module), getattr(sys.modules[module], '__file__', module), 'exec', dont_inherit=True)
    wanted = stored.name, set(stored.names), stored.free
    found = [one for one in _with_nested(whole) if (one.co_name, set(one.co_names), one.co_freevars) == wanted]
    found = [one for one in found if _literals(one.co_consts) == _literals(stored.constants)] or found
    found = [one for one in found if one.co_code == stored.bytecode] or found
    found = [one for one in found if one.co_firstlineno == stored.line] or found
    if not found or any(_behaviour(one) != _behaviour(found[0]) for one in found):
        raise ValueError(
            f'an earlier release stored the function {stored.name} from line {stored.line} of {module}, '
            'and it cannot be identified in the present code; put it back on that line'
        )
    return found[0]


class _Unmarshaller:
    """Reads the marshalled code of Python 3.9 to 3.14 as plain data (CPython's `Python/marshal.c`)."""

    def __init__(self, data: bytes) -> None:
        self._data, self._at = data, 0
        self._shared: list[Any] = []
        # Up to 3.10, the bytecode with its mark `s` follows six numbers. Later, this is the top byte of its length.
        self._is_old = data[25] & 0x7F == ord('s')

    def _take(self, size: int) -> bytes:
        self._at += size
        return self._data[self._at - size : self._at]

    def _int(self, size: int = 4) -> int:
        return int.from_bytes(self._take(size), 'little', signed=size == 4)

    def read(self) -> Any:
        flagged = self._int(1)
        kind, place = chr(flagged & 0x7F), len(self._shared)
        if kind == 'r':
            return self._shared[self._int()]
        if flagged < 0x80:
            return self._value(kind)
        self._shared.append(None)
        self._shared[place] = value = self._value(kind)
        return value

    def _value(self, kind: str) -> Any:
        if kind == 'c':
            return self._code()
        if kind == ':':
            return slice(self.read(), self.read(), self.read())
        if kind in '()>':
            items = [self.read() for _ in range(self._int(1 if kind == ')' else 4))]
            return frozenset(items) if kind == '>' else tuple(items)
        start = self._at
        if kind in 'sutaAzZl':
            self._take(abs(self._int(1 if kind in 'zZ' else 4)) * (2 if kind == 'l' else 1))
        else:
            self._take({'i': 4, 'g': 8, 'y': 16, 'N': 0, 'F': 0, 'T': 0, '.': 0}[kind])
        return marshal.loads(kind.encode() + self._data[start : self._at])  # scalars are the same in all versions

    def _code(self) -> _StoredCode:
        code = _StoredCode()
        self._take(20)
        is_old = self._is_old
        self._take(4 if is_old else 0)
        code.bytecode, code.constants, code.names, variables, kinds = (self.read() for _ in range(5))
        if is_old:
            code.free = kinds
            _, _, code.name = (self.read() for _ in range(3))
        else:
            code.free = tuple(name for name, kind in zip(variables, kinds) if kind & 0x80)
            _, code.name, _ = (self.read() for _ in range(3))
        code.line = self._int()
        for _ in range(1 if is_old else 2):
            self.read()
        return code
