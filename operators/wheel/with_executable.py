"""Builds a wheel that holds the package and the executable: `with_executable.py EXECUTABLE PROCESSOR FOLDER`."""

from __future__ import annotations

import sys
from importlib import import_module
from pathlib import Path

# Node.js 24, which is inside the executable, needs glibc 2.28.
PLATFORMS = {'x64': 'manylinux_2_28_x86_64', 'arm64': 'manylinux_2_28_aarch64'}


def build(executable: Path, processor: str, folder: str) -> str:
    backend = import_module('backend')
    contents = {str(path.relative_to(backend.HERE)): path.read_bytes() for path in backend.FILES}
    contents[f'{backend.folder(".data")}/scripts/rainstorm'] = executable.read_bytes()
    name: str = backend.write_wheel(folder, contents, PLATFORMS[processor])
    return name


if __name__ == '__main__':
    print(build(Path(sys.argv[1]), sys.argv[2], sys.argv[3]))
