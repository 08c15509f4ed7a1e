/**
 * A model of the Python package for one graph, with messages, timers, sections and pausing:
 *
 *   left  ─┬▶ join ─▶ count ─▶ results       `join` also writes to `results`
 *   right ─┘                                 in a diamond, `count` reads `left` as well
 *
 * `join` pairs the events of a key that are close in time, and a timer reports a key that has gone quiet. `count`
 * counts what it receives in tumbling windows, by another key. A part that sees the engine break the batch protocol
 * writes a `violation` to the results.
 */
import type { BatchTags, InputFeedback, PartOpening } from '../../src/operator/index.ts';
import { encodeMessage, MessageKind, Messages, slotOf } from '../../src/tuples/index.ts';
import type { PartProgram } from './worker-operators.ts';
import { KeyedValues } from './worker-states.ts';

/** Events this far apart still match. */
export const JOIN_SPAN = 4;
/** A key is quiet after this long without an event. */
export const QUIET_AFTER = 7;
export const WINDOW_LENGTH = 10;
/** `join` holds its watermark back by this much, as a long window would. */
const JOIN_DELAY = 25;
/** The watermark of an input that has ended. */
const ENDED = 1e9;
const MESSAGE_EVENTS = 8;

export interface Event {
  readonly key: string;
  readonly at: number;
  /** Starts with the name of its source. */
  readonly id: string;
}

export function parseEvent(line: string): Event {
  const [key, at, id] = line.split(',');
  return { key, at: Number(at), id };
}

/** The key by which `count` groups an event. */
export function countKey({ id }: Pick<Event, 'id'>): string {
  return `c${slotOfText(id) % 6}`;
}

function slotOfText(text: string): number {
  return slotOf(Buffer.from(text), 0, text.length);
}

/** The events and watermarks that a batch of messages stands for. Each must agree with the columns of its message. */
export function linesOfMessages(data: Uint8Array): string[] {
  return new Messages(data).list.flatMap(({ payload, from, until, times, slots, isControl }) => {
    const lines = payload.toString().split('\n').slice(from, until);
    if (isControl) return lines;
    return lines.map((line, i) => {
      const { key, at } = parseEvent(line);
      return times?.[i] === BigInt(at) && slots?.[i] === slotOfText(key)
        ? line
        : `${line} misplaced`;
    });
  });
}

/** One message for each watermark, and one for up to `most` events in a row. */
function messagesOf(lines: readonly string[], most: number): Buffer {
  const runs: string[][] = [];
  for (const line of lines) {
    const run = runs.at(-1);
    if (run && run.length < most && !isWatermark(run[0]) && !isWatermark(line)) run.push(line);
    else runs.push([line]);
  }
  const messages = runs.map((run) => {
    const payload = Buffer.from(run.join('\n'));
    if (isWatermark(run[0])) return encodeMessage({ kind: MessageKind.watermark, payload });
    const events = run.map(parseEvent);
    const times = BigInt64Array.from(events, ({ at }) => BigInt(at));
    const slots = Uint16Array.from(events, ({ key }) => slotOfText(key));
    return encodeMessage({ kind: MessageKind.records, size: run.length, times, slots, payload });
  });
  return Buffer.concat(messages);
}

function isWatermark(line: string): boolean {
  return line.startsWith('@');
}

/** The results of one answer. */
export class Sections {
  /** In data format 3, each payload becomes one line. */
  readonly #messageEvents: number;
  readonly #outputs: PartOpening['part']['outputs'];
  readonly #slots: BatchTags['slots'];
  readonly #lines = new Map<string, string[]>();

  constructor({ part, dataFormat }: PartOpening, { slots }: BatchTags) {
    this.#messageEvents = dataFormat === undefined ? 1 : MESSAGE_EVENTS;
    this.#outputs = part.outputs;
    this.#slots = slots;
  }

  result(line: string): void {
    const output = this.#outputs.findIndex(({ kind }) => kind === 'sink');
    if (output >= 0) this.#add(output, 0, line);
    else this.event('join', { key: 'violation', at: ENDED - 1, id: line });
  }

  event(part: string, { key, at, id }: Event): void {
    const output = this.#outputs.findIndex(({ name }) => name === part);
    const task = this.#slots?.[part]?.table[slotOfText(key)];
    if (task !== undefined) this.#add(output, task, `${key},${at},${id}`);
  }

  /** No later event is older than `at`. */
  watermark(at: number): void {
    this.#outputs.forEach(({ name }, output) => {
      const tasks = this.#slots?.[name]?.tasks ?? 0;
      for (let task = 0; task < tasks; task++) this.#add(output, task, `@${at}`);
    });
  }

  encode(): { answers: Buffer; count: number } {
    const isPlain = this.#outputs.length === 1 && this.#outputs[0].kind === 'sink';
    const sections = [...this.#lines].flatMap(([to, lines]) => {
      const data =
        this.#outputs[Number.parseInt(to, 10)].kind === 'sink'
          ? Buffer.from(lines.map((line) => `${line}\n`).join(''))
          : messagesOf(lines, this.#messageEvents);
      return isPlain ? [data] : [Buffer.from(`${to} ${lines.length} ${data.length}\n`), data];
    });
    const count = [...this.#lines.values()].flat().length;
    return { answers: Buffer.concat(sections), count };
  }

  #add(output: number, task: number, line: string): void {
    const to = `${output} ${task}`;
    this.#lines.set(to, [...(this.#lines.get(to) ?? []), line]);
  }
}

/** Forwards the events of a source, which are in time order, and its watermark. */
export function sourcePart(opening: PartOpening): PartProgram {
  return {
    batch(lines, tags) {
      const out = new Sections(opening, tags);
      const events = lines.map(parseEvent);
      events.forEach((event, i) => {
        const isNumbered = event.id.endsWith(`:${(tags.line ?? Number.NaN) + i}`);
        if (!isNumbered || opening.inputs[tags.input ?? -1] === null) {
          out.result(`violation ${event.id} is not line ${tags.line} of input ${tags.input}`);
        }
        out.event('join', event);
        out.event('count', { ...event, key: countKey(event) });
      });
      out.watermark(events[events.length - 1].at);
      return out.encode();
    },
    end: (tags) => new Sections(opening, tags).encode(),
  };
}

interface Progress {
  readonly position: number;
  /** By producer. */
  readonly watermarks: readonly number[];
}

/** What a keyed part does once the watermark has passed `until`: it handles everything older. */
type Advance<T> = (key: string, state: T, until: number, out: Sections) => T | null;

interface KeyedSteps<T> {
  readonly add: (state: T | undefined, event: Event) => T;
  readonly advance: Advance<T>;
  /** How far its own watermark stays behind that of its inputs. */
  readonly delay: number;
}

function keyedPart<T>(opening: PartOpening, steps: KeyedSteps<T>): PartProgram {
  const state = new KeyedValues<T, Progress>({
    position: 0,
    watermarks: opening.inputs.map(() => 0),
  });
  const advance = (until: number, out: Sections): void => {
    for (const [key, value] of state.entries())
      state.set(key, steps.advance(key, value, until, out));
  };
  return {
    state,
    batch(lines, tags) {
      const out = new Sections(opening, tags);
      const { input = -1, position, ended = false } = tags;
      const watermarks = [...state.shared.watermarks];
      const before = Math.min(...watermarks);
      if (position !== state.shared.position) out.result(`violation position ${position}`);
      for (const line of ended ? [`@${ENDED}`] : lines) {
        const event = isWatermark(line) ? null : parseEvent(line);
        const at = event?.at ?? Number(line.slice(1));
        if (at < watermarks[input]) out.result(`violation ${line} follows @${watermarks[input]}`);
        if (event === null) watermarks[input] = at;
        else state.set(event.key, steps.add(state.get(event.key), event));
      }
      state.shared = { position: state.shared.position + (ended ? 0 : lines.length), watermarks };
      const least = Math.min(...watermarks);
      advance(least, out);
      if (least > before) out.watermark(Math.max(0, least - steps.delay));
      const paused = [...watermarks.keys()].filter((each) => watermarks[each] > least);
      const feedback: InputFeedback = { paused, newest: {} };
      return { ...out.encode(), feedback };
    },
    end(tags) {
      const out = new Sections(opening, tags);
      const open = state.shared.watermarks.filter((at) => at < ENDED).length;
      if (open !== 1) out.result(`violation ${open} inputs had no end marker`);
      advance(Number.POSITIVE_INFINITY, out);
      return out.encode();
    },
  };
}

interface JoinState {
  /** Waiting for the watermark. */
  readonly buffered: readonly Event[];
  /** Handled, and recent enough to match. */
  readonly recent: readonly Event[];
  readonly timer: number | null;
}

export function joinPart(opening: PartOpening): PartProgram {
  return keyedPart<JoinState>(opening, {
    delay: JOIN_DELAY,
    add: (state = { buffered: [], recent: [], timer: null }, event) => ({
      ...state,
      buffered: [...state.buffered, event],
    }),
    advance: advanceJoin,
  });
}

const advanceJoin: Advance<JoinState> = (key, state, until, out) => {
  let { recent, timer } = state;
  const fire = (before: number): void => {
    if (timer === null || timer >= before) return;
    out.result(`quiet ${key} ${timer}`);
    timer = null;
  };
  for (const event of state.buffered.filter(({ at }) => at < until).sort((a, b) => a.at - b.at)) {
    fire(event.at);
    recent = recent.filter(({ at }) => event.at - at <= JOIN_SPAN);
    for (const other of recent.filter(({ id }) => id[0] !== event.id[0])) {
      const id = [event.id, other.id].sort().join('+');
      out.result(`match ${id}`);
      out.event('count', { key: countKey({ id }), at: event.at, id });
    }
    recent = [...recent, event];
    timer = event.at + QUIET_AFTER;
  }
  fire(until);
  const buffered = state.buffered.filter(({ at }) => at >= until);
  return timer === null && buffered.length === 0 ? null : { buffered, recent, timer };
};

export function countPart(opening: PartOpening): PartProgram {
  return keyedPart<Readonly<Record<number, number>>>(opening, {
    delay: 0,
    add(counts = {}, { at }) {
      const start = at - (at % WINDOW_LENGTH);
      return { ...counts, [start]: (counts[start] ?? 0) + 1 };
    },
    advance(key, counts, until, out) {
      const open: Record<string, number> = {};
      for (const [start, count] of Object.entries(counts)) {
        if (Number(start) + WINDOW_LENGTH > until) open[start] = count;
        else out.result(`window ${key} ${start} ${count}`);
      }
      return Object.keys(open).length === 0 ? null : open;
    },
  });
}
