"""Builds a wheel of the package, with or without the executable: `make_wheel.py FOLDER [EXECUTABLE PROCESSOR]`."""

from __future__ import annotations

import sys
from importlib import import_module
from pathlib import Path

# Node.js 24, which is inside the executable, needs glibc 2.28.
PLATFORMS = {'x64': 'manylinux_2_28_x86_64', 'arm64': 'manylinux_2_28_aarch64'}


def with_executable(folder: str, executable: str, processor: str) -> str:
    backend = import_module('backend')
    contents = backend.package_contents()
    contents[f'{backend.folder(".data")}/scripts/rainstorm'] = Path(executable).read_bytes()
    name: str = backend.write_wheel(folder, contents, PLATFORMS[processor])
    return name


if __name__ == '__main__':
    print(with_executable(*sys.argv[1:]) if sys.argv[2:] else import_module('backend').build_wheel(sys.argv[1]))
