"""What the manual promises for the two jobs, in plain Python. It never sees their SQL or their output."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from .traffic import BETA_AGENT, BOT_AGENT, DAY, HOUR, MINUTE, PLANS, Event, Message

Row = tuple[Any, ...]
Tables = dict[str, Counter[Row]]
SESSION_GAP = 30 * MINUTE


class Intake:
    """Decides whether each message counts, or is a duplicate, a late row or a dead letter."""

    def __init__(self) -> None:
        self.events: dict[int, Event] = {}
        self.duplicates = 0
        self.late: list[Event] = []
        self.dead: list[Message] = []
        self._lateness = 10 * MINUTE
        self._bad_agents: set[str] = set()
        self._watermarks: dict[int, int] = {}
        self._newest = 0
        self._newest_at: dict[str, int] = {}  # by edit
        self._events_at: dict[str, int] = {}

    def read(self, messages: Iterable[Message]) -> None:
        for message in messages:
            watermark = self._watermarks.get(message.partition, 0)
            if self._admit(message, watermark):
                self._watermarks[message.partition] = max(watermark, message.event.ts - self._lateness)
                self._newest = max(self._newest, message.event.ts)

    def retry(self) -> None:
        letters, self.dead = self.dead, []
        for message in letters:
            self._admit(message, min(self._watermarks.values()))

    def edit(self, name: str) -> None:
        self._newest_at[name] = self._newest
        self._events_at[name] = len(self.events)

    def _admit(self, message: Message, watermark: int) -> bool:
        """Returns whether the message moves the watermark."""
        event = message.event
        if event.is_truncated or str in (type(event.ts), type(event.cents), type(event.props)):
            self.dead.append(message)
        elif event.ts < watermark:
            self.late.append(event)
        elif event.agent in self._bad_agents:
            self.dead.append(message)
        elif event.id in self.events:
            self.duplicates += 1
            return True
        else:
            self.events[event.id] = event if 'sdk field' in self._newest_at else event._replace(sdk=None)
            return True
        return False

    def _letters(self) -> Counter[Row]:
        return Counter((f'events/{message.partition}@{message.offset}',) for message in self.dead)


class AppOracle(Intake):
    def __init__(self) -> None:
        super().__init__()
        self._bad_agents = {BETA_AGENT, BOT_AGENT}
        self.refunds: list[int] = []

    def edit(self, name: str) -> None:
        super().edit(name)
        if name == 'beta versions':
            self._bad_agents.remove(BETA_AGENT)
        elif name == 'bots':
            self._bad_agents.remove(BOT_AGENT)
        elif name == 'longer wait':
            self._lateness = 20 * MINUTE

    def released(self) -> int:
        """The number of events that the watermark has passed."""
        watermark = min(self._watermarks.values())
        return sum(event.ts < watermark for event in self.events.values())

    def tables(self) -> Tables:
        events = list(self.events.values())  # in the order of arrival
        kinds = Counter(event.kind for event in events[: self._events_at['no kinds']])
        sdks = Counter(event.sdk for event in events[self._events_at['sdk totals'] :])
        return {
            'archive': Counter(map(_archived, events)),
            'late': Counter((event.id,) for event in self.late),
            'dead letters': self._letters(),
            'totals': Counter(self._totals()),
            'kinds': Counter(kinds.items()),
            'sdks': Counter(sdks.items()),
            'refunds': Counter([(len(self.refunds), sum(self.refunds))]),
            'funnel': Counter(self._funnel()),
            'sessions': Counter(self._sessions()),
        }

    def _totals(self) -> Iterator[Row]:
        for key, events in _groups(self.events.values(), _plan_and_version).items():
            yield *key, len(events), _cents(events), _cents(events) // len(events)

    def _funnel(self) -> Iterator[Row]:
        for hour, events in _groups(self.events.values(), lambda event: event.ts // HOUR * HOUR).items():
            viewers, buyers = set(), set()
            for event in sorted(events, key=lambda event: (event.ts, event.kind == 'view')):
                if event.kind == 'view':
                    viewers.add(event.visitor)
                elif event.kind == 'buy' and event.visitor in viewers:
                    buyers.add(event.visitor)
            carts = sum(event.kind == 'cart' for event in events)
            yield hour, len(viewers), len(buyers), carts if hour > self._newest_at['carts in the funnel'] else None

    def _sessions(self) -> Iterator[Row]:
        switch = self._newest_at['value of sessions'] + SESSION_GAP
        for visitor, events in _groups(self.events.values(), lambda event: event.visitor).items():
            sessions: list[list[Event]] = []
            for event in sorted(events, key=lambda event: event.ts):
                if not sessions or event.ts - sessions[-1][-1].ts >= SESSION_GAP:
                    sessions.append([])
                sessions[-1].append(event)
            for session in sessions:
                began = session[0].ts
                yield visitor, began, len(session), _cents(session) if began > switch else None


class BackfillOracle(Intake):
    """It reads no agent, so it also counts the application's dead letters that the topic still has."""

    def __init__(self, archived: dict[int, Event]) -> None:
        super().__init__()
        self.events.update(archived)

    def tables(self) -> Tables:
        return {'days': Counter(self._days()), 'dead letters': self._letters()}

    def _days(self) -> Iterator[Row]:
        groups = _groups(self.events.values(), lambda event: (event.ts // DAY * DAY, str(event.build)))
        for (day, build), events in groups.items():
            load = sum(event.props['load'] for event in events)
            largest = max(event.cents for event in events) if day > self._newest_at['largest purchase'] else None
            yield day, build, len(events), _cents(events), load, largest


def _groups(events: Iterable[Event], key: Callable[[Event], Any]) -> dict[Any, list[Event]]:
    groups = defaultdict(list)
    for event in events:
        groups[key(event)].append(event)
    return groups


def _cents(events: list[Event]) -> int:
    return sum(event.cents for event in events)


def _plan_and_version(event: Event) -> tuple[str, int]:
    return PLANS.get(event.visitor, 'none'), 0 if event.agent == BOT_AGENT else int(event.agent[len('app/')])


def _archived(event: Event) -> Row:
    unchanged = event.id, event.ts, event.visitor, event.kind, event.cents, event.agent
    return *unchanged, str(event.build), event.props['load'], event.sdk, *_plan_and_version(event), event.ts // DAY
