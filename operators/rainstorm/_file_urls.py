"""The URL under which the engine knows a call of `files()` (`src/connectors/file-tables`)."""

from __future__ import annotations

from ._traits import traits_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

# For each option of `files()`, its type and its name in the URL.
FILES_OPTIONS: dict[str, tuple[type, str]] = {
    'bytes': (bool, 'bytes'),
    'encoding': (str, 'charset'),
    'max_bytes': (int, 'maxBytes'),
    'settle': (str, 'settle'),
    'poll': (str, 'poll'),
}


def files_url(path: str, options: Mapping[str, object]) -> str:
    """Options that are None or False are left out. Raises ValueError."""
    is_object = '://' in path and traits_of(path).holds == 'files'
    if not path or (not is_object and ('://' in path or path.startswith('hydfs:'))):
        raise ValueError('files() needs a local folder or pattern, or the URL of an object store such as S3')
    given = {name: value for name, value in options.items() if value is not None and value is not False}
    if 'bytes' in given and 'encoding' in given:
        raise ValueError('files() decodes no text if it gives bytes; remove the encoding')
    if is_object and 'settle' in given:
        raise ValueError('an object in S3 appears whole, so it needs no time to settle; remove settle')
    parameters = []
    for name, value in given.items():
        kind, parameter = FILES_OPTIONS[name]
        if type(value) is not kind:
            raise ValueError(f'{name} of files() must be of the type {kind.__name__}, not {value!r}')
        parameters.append(f'{parameter}={"true" if value is True else value}')
    url = f'files+{path}' if is_object else f'files:{path}'
    if not parameters:
        return url
    has_options = is_object and '=' in path.partition('?')[2]
    return url + ('&' if has_options else '?') + '&'.join(parameters)
