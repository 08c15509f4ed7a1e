import { type ComponentChild, Fragment, h } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Chart, ChartMark, JobCharts } from '../view.ts';
import { Plot } from './plot.ts';
import { useRepeated } from './repeated.ts';
import type { TabProps } from './tab-props.ts';
import { units } from './units.ts';

const REFRESH_MS = 5000;
const LISTED_MARKS = 8;

/** Throughput, lag and state size over the last hour, with restarts, rescales and updates marked. */
export function ChartsTab({ api, card }: TabProps): ComponentChild {
  const { value, problem } = useRepeated(
    () => api.get<JobCharts>('api/charts', { job: card.job }),
    REFRESH_MS,
  );
  if (value === null) return h('p', { class: 'none soft' }, problem || 'Loading charts…');
  const { times, charts, marks } = value;
  if (times.length < 2) {
    const text = card.isLive
      ? 'Collecting data. The charts appear within 20 seconds.'
      : 'No charts: the job ran only briefly, or not in the last hour.';
    return h('p', { class: 'none soft' }, text);
  }
  return h(
    Fragment,
    {},
    card.isLive
      ? null
      : h('p', { class: 'none soft' }, 'These figures are from when the job last ran.'),
    h(
      'div',
      { class: 'charts' },
      charts.map((chart) => {
        const key = [chart.title, ...chart.series.map(({ label }) => label)].join();
        return h(Figure, { key, chart, times, marks });
      }),
    ),
    h(Marks, { marks }),
  );
}

interface FigureProps extends Pick<JobCharts, 'times' | 'marks'> {
  readonly chart: Chart;
}

/** The caption has the values under the pointer, or else the latest ones. */
function Figure({ chart, times, marks }: FigureProps): ComponentChild {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<Plot | null>(null);
  const [pointed, setPointed] = useState<number | null>(null);
  useEffect(() => {
    if (box.current !== null) plot.current = new Plot(box.current, chart, setPointed);
    return () => plot.current?.destroy();
  }, []);
  useEffect(() => plot.current?.show(times, chart, marks), [times, chart, marks]);
  const { format } = units[chart.unit];
  const index = Math.min(pointed ?? times.length, times.length - 1);
  const peak = Math.max(...chart.series.flatMap(({ values }) => values.map((value) => value ?? 0)));
  const label = `${chart.title} since ${new Date(times[0]).toLocaleTimeString()}; peak ${format(peak)}`;
  return h(
    'figure',
    {},
    h(
      'figcaption',
      {},
      h(
        'span',
        { class: 'row' },
        h('b', {}, chart.title),
        pointed !== null &&
          h('time', { class: 'soft' }, new Date(times[index]).toLocaleTimeString()),
      ),
      chart.series.map(({ label: name, values: { [index]: value } }, i) =>
        h(
          'span',
          { key: name, class: 'legend' },
          h('i', { class: `series-${i}` }),
          value === null ? '–' : format(value),
          h('span', { class: 'soft' }, ` ${name}`),
        ),
      ),
    ),
    h('div', { ref: box, class: 'plot', role: 'img', 'aria-label': label }),
  );
}

function Marks({ marks }: { readonly marks: readonly ChartMark[] }): ComponentChild {
  if (marks.length === 0)
    return h(
      'p',
      { class: 'none soft' },
      'No restarts, moves, rescales or updates in the last hour.',
    );
  const earlier = marks.length - LISTED_MARKS;
  return h(
    'ol',
    { class: 'marks', 'aria-label': 'Restarts, moves, rescales and updates' },
    marks
      .slice(-LISTED_MARKS)
      .reverse()
      .map(({ at, kind, text }) =>
        h(
          'li',
          { key: `${at} ${text}` },
          h('time', { class: 'soft' }, new Date(at).toLocaleTimeString()),
          h('b', { class: kind === 'restart' ? 'warn' : '' }, kind),
          h('span', {}, text),
        ),
      ),
    earlier > 0 && h('li', { class: 'soft' }, `${earlier} earlier`),
  );
}
