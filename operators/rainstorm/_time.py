"""Times and durations as people write them; inside they are whole microseconds since 1970.

Whole numbers, because windows begin at multiples of their length: 0.3 // 0.1 is 2.
"""
from __future__ import annotations

import re
from datetime import date, datetime, timedelta
from functools import lru_cache

from .formats.timestamps import DAY, EPOCH, EPOCH_DAY, MICROSECOND, SECOND, NoYearError, TimeFormat, has_offset, of_datetime
from .formats.timestamps import parse_compact, parse_number, parse_text, zone_named
from .formats.time_parts import TimeParts
from ._warnings import note

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Union

    Duration = Union[str, timedelta]

UNITS = {'ms': SECOND // 1000, 's': SECOND, 'm': 60 * SECOND, 'min': 60 * SECOND,
         'h': 3600 * SECOND, 'd': 86400 * SECOND, 'w': 7 * 86400 * SECOND}
DURATION = re.compile(r'(\d+(?:\.\d+)?) ?(ms|s|min|m|h|d|w)', re.ASCII)

# The times that results can show: the years 1 to 9999.
EARLIEST = of_datetime(datetime.min)
LATEST = of_datetime(datetime.max)
# As seconds since 1970, these numbers could also be years, or the days of a spreadsheet from 1950 to 2099.
YEARS = range(1900 * SECOND, 2100 * SECOND, SECOND)
SPREADSHEET_DAYS = range(18264 * SECOND, 73051 * SECOND)
UNIX_SECONDS = '%s'
OFFSET = re.compile(r'(?::\d\d|T\d{4,6})(?:[.,]\d+)? ?(?:Z|UTC|GMT|[+-](\d\d(?::?\d\d)?))$', re.ASCII | re.IGNORECASE)
CHECKED_TIMES = 100


def duration(value: Duration) -> int:
    """Microseconds of `'90s'`, `'5min'`, `'1.5h'`, `'7d'` or a timedelta."""
    if isinstance(value, timedelta):
        return value // timedelta(microseconds=1)
    found = DURATION.fullmatch(value) if isinstance(value, str) else None
    if found is None:
        raise ValueError(f"invalid duration {value!r}: use a number followed by ms, s, min, h, d or w, such as '5min', "
                         'or a timedelta')
    return round(float(found[1]) * UNITS[found[2]])


class TimeReader:
    """Converts the event times of the aggregate `name` to microseconds since 1970. One without an offset is in
    `time_zone`, or in UTC.

    `read` raises for a time outside `earliest` to `latest`, so that it fails its record before the watermark moves.
    `cached` does the same for strings and integers only: True equals 1.0, and the two datetimes of a repeated hour
    are equal too (PEP 495), so a cache would confuse them.
    """

    def __init__(self, name: str, time_format: str | None = None, earliest: int = EARLIEST,
                 latest: int = LATEST, time_zone: str | None = None) -> None:
        self.name = name
        self.zone = None if time_zone is None else zone_named(name, time_zone)
        self.window_zone: str | None = None  # of later windows, if it is not UTC
        self.has_read_small_number = False
        self.earliest, self.latest = earliest, latest
        self.is_seconds = time_format == UNIX_SECONDS
        self.format = None if time_format is None or self.is_seconds else self.checked(time_format)
        self.cached = lru_cache(maxsize=65536)(self.read)
        self.parts = TimeParts()
        self.daily: list[str] = []
        self.unchecked = 0

    def limit(self, earliest: int, latest: int) -> None:
        self.earliest, self.latest = max(self.earliest, earliest), min(self.latest, latest)

    def plain_numbers(self) -> list[tuple[int, int, int]]:
        """Ranges of present-day seconds and milliseconds, each with its unit, for which `read` only multiplies."""
        seconds, milliseconds = (10**9, 2 * 10**9, SECOND), (10**12, 19 * 10**11, 1000)
        ranges = [] if self.format else [seconds] if self.is_seconds else [seconds, milliseconds]
        return [(low, high, unit) for low, high, unit in ranges
                if self.earliest <= low * unit and high * unit <= self.latest]

    def check_offsets(self, step: str, zone: str, has_zone: bool) -> None:
        """The first times are checked for a surprise about where the days of `step` begin."""
        if zone != 'UTC':
            self.window_zone = zone
        elif not has_zone:
            self.daily.append(step)
            self.unchecked = CHECKED_TIMES

    def localized(self, at: int, value: Any) -> int:
        """`at` is a time without an offset, read as UTC."""
        if self.zone is not None:
            local = EPOCH + timedelta(microseconds=min(max(at, EARLIEST), LATEST))
            return at - self.zone.utcoffset(local) // MICROSECOND
        if self.window_zone is not None:
            raise ValueError(f'the time {value!s} has no offset, and windows are in {self.window_zone}; beside the time, '
                             f"set time_zone='{self.window_zone}' if it is local, or time_zone='UTC'")
        return at

    def zoned(self, at: int, text: str) -> int:
        return at if not (self.zone or self.window_zone) or has_offset(text) else self.localized(at, text)

    def doubt_about(self, first: int) -> str | None:
        """Why the first time of an input is ambiguous, if it is. A count of seconds that starts lower is not."""
        if not self.has_read_small_number or (first not in YEARS and first not in SPREADSHEET_DAYS):
            return None
        remedy = ("a year, set time_format='%Y'" if first in YEARS else 'a spreadsheet date, pass as the time a function '
                  'that returns datetime(1899, 12, 30) + timedelta(days=number)')
        return (f'{self.name} cannot tell what the time {first / SECOND:.15g} means. If it is {remedy}. If it is '
                f"seconds since 1970, which gives {iso(first)}, set time_format='{UNIX_SECONDS}'")

    def note_offset(self, value: Any) -> None:
        self.unchecked -= 1
        if isinstance(value, str) and parse_number(value) is None:
            found = OFFSET.search(value.strip())
            is_utc = found is None or not (found[1] or '').strip('0:')
        elif isinstance(value, date):
            is_utc = not (isinstance(value, datetime) and value.utcoffset())
        else:
            return
        for step in () if is_utc else self.daily:
            note(f'days of {step}', f'{step}: the time {value!s} has an offset, but days begin at midnight UTC; '
                 "for local days, add a zone such as zone='Europe/Berlin'")

    def checked(self, time_format: str) -> TimeFormat:
        try:
            if not isinstance(time_format, str):
                raise ValueError('it is not a string')
            return TimeFormat(time_format)
        except NoYearError:
            raise ValueError(f'{self.name}: time_format={time_format!r} has no year. Pass as the time a function that '
                             "adds it, such as lambda record: '2026 ' + record['at'], and add %Y to the pattern") from None
        except ValueError as error:
            raise ValueError(f'{self.name}: invalid time_format={time_format!r}: {error}. Use a strptime pattern, '
                             "such as '%d/%m/%Y %H:%M'") from None

    def read(self, value: Any) -> int:
        if type(value) is float and 1e9 <= value < 2e9 and self.format is None:
            at: Any = round(value * SECOND)
        elif isinstance(value, str):
            if (at := self.parts.find(value)) is not None:
                return at
            at = self.of_text(value.strip())
            is_safe = self.earliest + 3 * DAY < at < self.latest - 3 * DAY  # no other parts can take it out of range
            if is_safe and not (self.format or self.is_seconds or self.unchecked or self.zone):
                self.parts.add(value, at)
        elif isinstance(value, (int, float)) and not isinstance(value, bool):
            at = self.of_number(value)
        else:
            at = self.of_object(value)
        if not self.earliest <= at <= self.latest:
            raise out_of_range(value)
        if self.unchecked:
            self.note_offset(value)
        return at

    def read_any(self, value: Any) -> int:
        """Like `read`, but a time in the form that results have is accepted whatever `time_format` is."""
        try:
            return self.read(value)
        except ValueError:
            return TimeReader(self.name).read(value)

    def of_text(self, text: str) -> int:
        if self.format is not None:
            try:
                at = self.format.parse(text)
            except ValueError as error:
                reason = '' if 'does not match' in str(error) else f': {error}'
                raise ValueError(f'the time {text!r} does not match time_format={self.format.pattern!r}{reason}') from None
            return at if self.format.has_offset else self.zoned(at, text)
        try:
            at = None if self.is_seconds else parse_text(text)
        except ValueError as error:
            raise ValueError(f'invalid time {text!r}: {error}') from None
        if at is not None:
            return self.zoned(at, text)
        number = parse_number(text)
        if number is None:
            raise ValueError(f'cannot parse the time {text!r}; set time_format= to its strptime pattern, such as '
                             "'%d/%m/%Y %H:%M', or pass time= a function that returns a datetime")
        return self.of_number(number)

    def of_number(self, number: float) -> int:
        """Seconds, or milli-, micro- or nanoseconds when seconds would be thousands of years ahead."""
        size = abs(number)
        if not size < 1e30:  # also NaN
            raise out_of_range(number)
        if self.format is not None:
            return self.of_text(str(int(number) if number == int(number) else number))
        if self.is_seconds:
            return round(number * SECOND)
        if 1e12 <= number < 1.9e12:  # milliseconds, too early to be a date in digits
            return round(number * 1000)
        # A date may be written as digits, to the day, the hour, the second or the millisecond.
        if 1e7 < number < 1e8 or 2e9 < number < 2.1e9 or 1e11 < number < 1e14 or 2e16 < number < 2.1e16:
            at = parse_compact(str(number))
            if at is not None:
                return self.localized(at, number)
        if size >= 1e17:
            return int(number) // 1000
        at = round(number * (1 if size >= 1e14 else 1000 if size >= 1e11 else SECOND))
        if 0 < at < SPREADSHEET_DAYS.stop:
            self.has_read_small_number = True
        return at

    def of_object(self, value: Any) -> int:
        if isinstance(value, datetime):
            return of_datetime(value) if value.utcoffset() is not None else self.localized(of_datetime(value), value)
        if isinstance(value, date):
            return self.localized((value.toordinal() - EPOCH_DAY) * DAY, value)
        numpy_kind = getattr(getattr(value, 'dtype', None), 'kind', None)
        if numpy_kind == 'M':
            seconds = int(value.astype('datetime64[s]').astype('int64'))  # microseconds could overflow
            if not EARLIEST <= seconds * SECOND <= LATEST:
                raise out_of_range(value)
            return self.localized(int(value.astype('datetime64[us]').astype('int64')), value)
        if hasattr(value, '__float__') and not isinstance(value, bool) and numpy_kind in (None, 'i', 'u', 'f'):
            number = float(value)  # Decimal, Fraction and NumPy numbers
            return self.of_number(int(value) if number.is_integer() else number)
        raise TypeError(f'invalid time {value!r}: expected a string, a number, a date or a datetime')


def out_of_range(value: Any) -> ValueError:
    return ValueError(f'the time {value!r} is out of range: times and their windows must lie in the years 1 to 9999')


def window_range(every: int, last: int, origin: int) -> tuple[int, int]:
    """The earliest and the latest time whose windows all start and end within the years 1 to 9999."""
    too_early = (EARLIEST - 1 - origin) // every * every + origin  # the starts of the nearest windows that do not
    too_late = (LATEST - last - origin) // every * every + origin + every
    return max(EARLIEST, too_early + last), min(LATEST, too_late - 1)


@lru_cache(maxsize=4096)
def iso(at: int) -> str:
    """A moment as results show it: `2026-10-10T13:55:00Z`."""
    return (EPOCH + timedelta(microseconds=at)).isoformat() + 'Z'
