import { type ComponentChild, h } from 'preact';
import type { JobCard, Night } from '../view.ts';
import type { Api } from './api.ts';
import { useRepeated } from './repeated.ts';

const ASK_MS = 30_000;
const WIDTH = 372;
const ROW = 44;
const HOUR_MS = 3_600_000;

interface NightProps {
  readonly api: Api;
  /** The events are read again when one of these changes its state. */
  readonly jobs: readonly JobCard[];
}

/** The last twelve hours: the throughput of each job, and events. */
export function NightPart({ api, jobs: cards }: NightProps): ComponentChild {
  const states = cards
    .map(({ job, state, isLive }) => `${job} ${isLive || state.split(' ', 1)}`)
    .join();
  // The header reports a server that does not respond.
  const { value: night } = useRepeated(() => api.get<Night>('api/night'), ASK_MS, states);
  if (night === null) return null;
  const { events, isPart } = night;
  const jobs = night.jobs.filter(({ rates }) => rates.some((rate) => rate !== null));
  return h(
    'section',
    { 'aria-label': 'Recent activity' },
    h('h2', {}, 'Last 12 hours'),
    jobs.length === 0 ? null : h(Curves, { night: { ...night, jobs } }),
    isPart ? h('p', { class: 'none soft' }, 'Job history is unavailable.') : null,
    events.length === 0 && !isPart ? h('p', { class: 'none soft' }, 'No events.') : null,
    h(
      'ol',
      { class: 'events' },
      events.map(({ at, text, isBad }) =>
        h(
          'li',
          { key: `${at} ${text}` },
          h(
            'time',
            { class: isBad ? 'warn' : 'soft', dateTime: new Date(at).toISOString() },
            clock(at),
          ),
          h('span', {}, `${text}.`),
        ),
      ),
    ),
  );
}

function clock(at: number): string {
  return new Date(at).toLocaleTimeString([], { hour: '2-digit', minute: '2-digit' });
}

function Curves({ night }: { readonly night: Night }): ComponentChild {
  const { from, to, jobs } = night;
  const foot = jobs.length * ROW;
  const placeOf = (at: number): number => ((at - from) / (to - from)) * WIDTH;
  const hours = [2, 5, 8].map((hour) => Math.ceil(from / HOUR_MS) * HOUR_MS + hour * HOUR_MS);
  const label = `Records per second since ${clock(from)}: ${jobs.map(({ name }) => name).join(', ')}`;
  return h(
    'svg',
    { class: 'curves', viewBox: `0 0 ${WIDTH} ${foot + 20}`, role: 'img', 'aria-label': label },
    jobs.map(({ job, name, rates }, row) =>
      h(Curve, { key: job, name, rates, base: (row + 1) * ROW }),
    ),
    hours.map((at) =>
      h('text', { key: at, x: placeOf(at), y: foot + 16, 'text-anchor': 'middle' }, clock(at)),
    ),
    h('text', { x: WIDTH, y: foot + 16, 'text-anchor': 'end' }, 'now'),
  );
}

interface CurveProps {
  readonly name: string;
  readonly rates: readonly (number | null)[];
  readonly base: number;
}

function Curve({ name, rates, base }: CurveProps): ComponentChild {
  const most = Math.max(1, ...rates.map((rate) => rate ?? 0));
  const step = WIDTH / rates.length;
  const bars = rates.map((rate, i) => {
    const height = rate === null ? 0 : Math.max(1, (rate / most) * (ROW - 22));
    return rate === null
      ? ''
      : `M${(i * step).toFixed(1)} ${base}v${-height.toFixed(1)}h${step.toFixed(1)}V${base}z`;
  });
  const top = `peak ${Math.round(most).toLocaleString('en')}/s`;
  return h(
    'g',
    {},
    h('text', { x: 0, y: base - ROW + 16 }, name),
    h('text', { x: WIDTH, y: base - ROW + 16, 'text-anchor': 'end' }, top),
    h('path', { d: bars.join('') }),
    h('line', { x1: 0, x2: WIDTH, y1: base, y2: base }),
  );
}
