"""The functions of three more jobs, whose records, times and results have other shapes than those of `steps.py`."""

from __future__ import annotations

from dataclasses import dataclass

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    Record = dict[str, Any]
    Reading = tuple[str, str, float]


@dataclass
class Click:
    at: str
    visitor: int
    section: str
    seconds: float


def parse_click(event: Record) -> Click | None:
    if event['agent'].endswith('bot'):
        return None
    section = event['url'].split('/')[3]
    return Click(event['at'], event['visitor'], section.lower(), event['millis'] / 1000)


def visit(click: Click, seen: tuple[int, float, str] = (0, 0.0, '')) -> tuple[int, float, str]:
    clicks, slowest, entry = seen
    return clicks + 1, max(slowest, click.seconds), entry or click.section


def parse_reading(line: str) -> Reading | None:
    at, _, rest = line.partition(' | ')
    fields = dict(field.split('=') for field in rest.split())
    if fields['state'] != 'ok':
        return None
    degrees = float(fields['value'])
    if fields['unit'] == 'F':
        degrees = round((degrees - 32) / 1.8, 1)
    return at, fields['sensor'], degrees


def sensor(reading: Reading) -> str:
    return reading[1]


def spread(reading: Reading, seen: tuple[int, float, float] = (0, 999.0, -999.0)) -> tuple[int, float, float]:
    count, lowest, highest = seen
    return count + 1, min(lowest, reading[2]), max(highest, reading[2])


def charge(order: Any) -> Record:
    cents = round(float(order.price) * 100) * int(order.quantity)
    if order.status == 'cancelled':
        cents = -cents
    return {'customer': order.customer, 'cents': cents}


def balance(entry: Record, cents: int = 0) -> int:
    total: int = cents + entry['cents']
    return total
