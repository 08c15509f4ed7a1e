"""Checks the types of arguments, so that a mistake is reported with the name of its option."""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence


def require(is_valid: bool, option: str, expected: str, given: object) -> None:
    if not is_valid:
        raise TypeError(f'{option} must be {expected}, not {given!r}')


def names_in(option: str, given: str | Sequence[str] | None) -> list[str]:
    """The value of an option that takes one name or several."""
    if isinstance(given, str):
        return [given]
    if given is None or (isinstance(given, int) and not given):  # False also means none
        return []
    try:
        return list(given)
    except TypeError:
        raise TypeError(f'{option} must be a name or a list of names, not {given!r}') from None
