"""Sources, their data, and event time."""

import json

from .aggregates import own_windows
from .draft import CLOCK, FOLLOW, FRAMES, FUNCTIONS, Stream
from .frames import frame_lines
from .stateless import stateless

FIELDS = 'k', 'j', 'at', 'v', 'by'


def source(draft):
    if draft.has(CLOCK) and not draft.is_short and draft.chance(0.25):
        return _clocked(draft)
    needs_files = draft.is_short or draft.has(FOLLOW) and not draft.followed
    is_function = draft.has(FUNCTIONS) and not needs_files and draft.chance(0.2)
    stream = _generator(draft) if is_function else _files(draft)
    if draft.chance(0.33):
        stateless(draft, stream)
    # Several followed files have no order until they have event time.
    if draft.chance(0.75) or stream.is_followed and stream.splits > 1:
        timed(draft, stream)
    elif draft.chance(0.5):
        own_windows(draft, stream)
    elif stream.splits > 1:
        stream.splits = None


def open_files(draft):
    """A bounded source that no other step can choose as its input."""
    stream = _files(draft, may_follow=False)
    draft.streams.remove(stream)
    return stream


def table(draft):
    stream = open_files(draft)
    if draft.chance(0.3):
        draft.add(f"{stream.name}.filter(lambda r: r['v'] % 3)")
    return stream


def _records(draft, name, files=1):
    """Each record, and the time at which it is read."""
    now, disorder = draft.pick(0, 0, 5, 30), draft.pick(0, 2, 6)
    for _ in range(draft.pick(0, 3, 15, 15, 40, 40) // draft.pick(1, files)):
        now += draft.pick(0, 0, 0, 1, 1, 1, 2, 7)
        at = draft.start + (now - draft.random.randint(0, disorder)) * draft.seconds
        values = draft.pick(None, 1, 1, 2, 3, 4), draft.pick(0, 1), at, draft.random.randrange(10**6), name
        yield dict(zip(FIELDS, values)), draft.start + now * draft.seconds


def json_lines(records):
    return ''.join(json.dumps(record) + '\n' for record in records)


def _csv_lines(records):
    rows = [FIELDS, *(record.values() for record in records)]
    return ''.join(','.join('' if cell is None else str(cell) for cell in row) + '\n' for row in rows)


def _files(draft, may_follow=True):
    name, files, kind = draft.name('in'), draft.pick(1, 1, 2, 4), draft.pick('jsonl', 'jsonl', 'jsonl', 'csv', 'lines')
    is_followed = may_follow and draft.has(FOLLOW) and (not draft.followed or draft.chance(0.6))
    extension = 'txt' if kind == 'lines' else kind
    for number in range(files):
        records = [record for record, _ in _records(draft, name, files)]
        draft.files[f'{name}-{number}.{extension}'] = (_csv_lines if kind == 'csv' else json_lines)(records)
        draft.followed += [f'{name}-{number}.{extension}'] * is_followed
    options = ', follow=True' * is_followed + draft.maybe(f", name='{name}'", 0.2)
    path = f'{name}-{"*" if files > 1 else 0}.{extension}'
    stream = Stream(draft.name('s'), False, files, is_followed)
    script = model = [f'{stream.name}.transform(lambda line: json.loads(line))'] * (kind == 'lines')
    if kind == 'csv':
        script = model = [f'{stream.name}.transform(parsed)']
        if draft.has(FRAMES) and draft.chance(0.5):
            script, model = frame_lines(draft, stream, is_raw=True)
    opening = f"{stream.name} = rainstorm.{kind}('{path}'{options})"
    draft.add(opening, *script, model=[opening, *model])
    draft.streams.append(stream)
    return stream


def _generator(draft):
    name = draft.name('in')
    draft.add(
        f'def {name}(position=0):',
        f'    records = {[record for record, _ in _records(draft, name)]}',
        '    for number in range(position, len(records)):',
        '        yield records[number], number + 1',
    )
    return draft.new(f'rainstorm.source({name}, bounded=True{draft.maybe(f", name={name!r}")})')


def _clocked(draft):
    """A source that falls silent now and then. It ends with its newest record, so the clock decides no `ended`."""
    name = draft.name('in')
    pairs = list(_records(draft, name))
    now = pairs[-1][1] if pairs else draft.start
    pairs.append((dict(zip(FIELDS, (1, 1, now, 1, name))), now))
    draft.files[f'{name}.jsonl'] = json_lines(record for record, _ in pairs)
    draft.arrivals[f'{name}.jsonl'] = [arrival for _, arrival in pairs]
    stream = draft.new(f"rainstorm.jsonl('{name}.jsonl')")
    idle = f'idle={draft.duration(1, 2, 5)}'
    kind = draft.pick('arrival', 'timed', 'timed', 'windows')
    if kind == 'arrival':
        draft.add(f'{stream.name}.timed(rainstorm.ARRIVAL)')
        stream.is_timed = True
    elif kind == 'timed':
        timed(draft, stream, idle)
    else:
        own_windows(draft, stream, idle)


def timed(draft, stream, idle=''):
    if stream.is_timed or stream.splits is None:
        return
    if draft.followed and not idle:
        idle = draft.maybe("idle='1h'", 0.3) * stream.is_followed  # it ticks, but the test is over before it is due
    name = draft.maybe(f"name='{draft.name('t')}'", 0.3)
    time = draft.time_option()
    late = draft.maybe(f'late={draft.duration(0, 1, 3, 3, 10)}', 0.9)
    if not late and (idle or draft.followed):  # the model only sorts finished input
        late = "late='0s'"
    options = [time, late, idle, name]
    draft.add(f'{stream.name}.timed({", ".join(filter(None, options))})')
    stream.is_timed = True
    if draft.chance(0.5):
        draft.close(draft.new(f'{stream.name}.late()'), is_ordered=stream.splits == 1)


def union(draft, stream):
    others = [other for other in draft.streams if other.is_timed == stream.is_timed and other is not stream]
    if not others:
        return
    united = [stream, *draft.random.sample(others, draft.pick(1, min(2, len(others))))]
    is_followed = any(each.is_followed for each in united)
    if stream.is_timed or not is_followed:  # otherwise the order is that of arrival
        name = draft.maybe(f", name='{draft.name('union')}'", 0.3)
        draft.new(
            f'rainstorm.union({", ".join(each.name for each in united)}{name})', stream.is_timed, None, is_followed
        )
