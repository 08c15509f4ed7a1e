import { type ComponentChild, h } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { StepBox, StepGraph } from '../view.ts';
import { BOX_HEIGHT, type Cell, inColumns } from './columns.ts';
import { arrow, type Stage } from './steps.ts';
import { ShareBar, shareText } from './time-share.ts';

/** In pixels. A graph that needs more than there is scrolls. */
const BOX_WIDTH = { least: 150, most: 250 };
const COLUMN_GAP = { least: 28, most: 220 };
/** The part of the width that the boxes get. */
const BOXES_SHARE = 0.74;

interface ViewGraphProps {
  readonly graph: StepGraph;
  readonly stages: readonly Stage[];
}

/** The graph of a job with SQL: a compact box for each table, view, output and other step. */
export function ViewGraph({ graph, stages }: ViewGraphProps): ComponentChild {
  const { count, height, boxes, routes } = useMemo(
    () => inColumns(graph),
    [JSON.stringify([graph.edges, graph.boxes.map(({ id }) => id)])],
  );
  const frame = useRef<HTMLDivElement>(null);
  const [room, setRoom] = useState(0);
  const [pointed, setPointed] = useState('');
  useLayoutEffect(() => {
    const measure = (): void => setRoom(frame.current?.clientWidth ?? 0);
    const observer = new ResizeObserver(measure);
    if (frame.current !== null) observer.observe(frame.current);
    measure();
    return () => observer.disconnect();
  }, []);
  const boxWidth = within(BOX_WIDTH, (room * BOXES_SHARE) / count);
  const gap = within(COLUMN_GAP, (room - count * boxWidth) / Math.max(1, count - 1));
  const width = count * boxWidth + (count - 1) * gap;
  const left = ({ column }: Cell): number => column * (boxWidth + gap);
  const pathOf = (route: readonly Cell[]): string => {
    const sides = route.flatMap((cell) =>
      [0, boxWidth].map((x) => ({ x: left(cell) + x, y: cell.y })),
    );
    return arrow(sides.slice(1, -1));
  };
  const edges = routes.map((route, i) => {
    const isPointed = graph.edges[i].includes(pointed);
    return h('path', { key: i, d: pathOf(route), class: isPointed ? 'pointed' : '' });
  });
  const drawn = graph.boxes.map((box) => {
    const cell = boxes.get(box.id);
    if (cell === undefined) return null;
    const style = {
      left: left(cell),
      top: cell.y - BOX_HEIGHT / 2,
      width: boxWidth,
      height: BOX_HEIGHT,
    };
    return h(Box, { key: box.id, box, graph, style, setPointed });
  });
  return h(
    'div',
    { class: 'steps' },
    h(
      'div',
      {
        class: 'scroll',
        ref: frame,
        tabIndex: 0,
        role: 'group',
        'aria-label': 'Graph of the views',
      },
      h(
        'div',
        { class: 'canvas compact', style: { width: `${width}px`, height: `${height}px` } },
        h('svg', { width, height, 'aria-hidden': 'true' }, edges),
        drawn,
      ),
    ),
    h(Caption, { graph, stages }),
  );
}

function within({ least, most }: typeof BOX_WIDTH, pixels: number): number {
  return Math.floor(Math.min(most, Math.max(least, pixels)));
}

interface BoxProps {
  readonly box: StepBox;
  readonly graph: StepGraph;
  /** In pixels. */
  readonly style: Readonly<Record<string, number>>;
  readonly setPointed: (id: string) => void;
}

function Box({ box, graph, style, setPointed }: BoxProps): ComponentChild {
  const { id, name, kind, counts, warning, timePercent, state } = box;
  const producers = new Set(graph.edges.flatMap(([from, to]) => (to === id ? from : [])));
  const inputs = graph.boxes.filter((other) => producers.has(other.id)).map((other) => other.name);
  const from = inputs.length === 0 ? '' : `, from ${inputs.join(' and ')}`;
  const isEnd = ['source', 'table', 'output', 'sink'].includes(kind);
  const flow =
    warning === ''
      ? h('span', { class: 'name passed' }, counts)
      : h('span', { class: 'warn' }, warning);
  return h(
    'div',
    {
      class: isEnd ? 'step file' : 'step',
      style: Object.fromEntries(
        Object.entries(style).map(([side, pixels]) => [side, `${pixels}px`]),
      ),
      title: `${kind} ${name}${from}${counts === '' ? '' : `; ${counts}`}`,
      onPointerEnter: () => setPointed(id),
      onPointerLeave: () => setPointed(''),
    },
    h(
      'span',
      { class: 'row' },
      h('b', {}, name),
      timePercent === undefined ? null : shareText(timePercent),
    ),
    h(
      'span',
      { class: 'row soft' },
      state ?? (kind === 'table' || kind === 'output' ? '' : kind),
      flow,
    ),
    timePercent === undefined ? null : h(ShareBar, { percent: timePercent }),
  );
}

/** The stages have no frames here, so this has their load. */
function Caption({ graph: { groups, boxes }, stages }: ViewGraphProps): ComponentChild {
  const loads = groups.map(({ id, label }) => {
    const stage = stages.find(({ name }) => name === id);
    if (!stage?.says) return null;
    const text = `${label}: ${stage.says}${stage.isLimit ? ', slowest' : ''}. `;
    return h('span', { key: id, class: stage.isLimit ? 'warn' : '' }, text);
  });
  const percents = boxes.flatMap(({ timePercent }) => timePercent ?? []);
  const charged = percents.reduce((sum, percent) => sum + percent, 0);
  const rest = shareText(Math.max(0, 100 - charged));
  const legend = `Boxes show their share of recent query time, and the rows that they hold. Logging state and writing results take ${rest}.`;
  return h('p', { class: 'caption soft' }, loads, charged > 0 ? legend : null);
}
