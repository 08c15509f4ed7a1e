/**
 * Draws the graph of a SQL job in the web UI, from its tables on the left to its outputs on the
 * right.
 *
 * `columns.ts` gives each box a column and a vertical position. This file fits the columns into the
 * available width, and draws the boxes as HTML over an SVG of arrows. Hovering over a box
 * highlights its arrows.
 */
import { type ComponentChild, h } from 'preact';
import { useMemo, useRef, useState } from 'preact/hooks';
import type { StepBox, StepGraph } from '../view.ts';
import { BOX_HEIGHT, type Cell, inColumns } from './columns.ts';
import { arrow, canvasStyle, type Layout, orDownwards, placed, useWidth } from './graph-layout.ts';
import type { Stage } from './steps.ts';
import { ShareBar, shareText } from './time-share.ts';

/** Limits in pixels. A graph that does not fit with the least values shrinks, or runs from top to bottom. */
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
  // The counts change with every poll, but the layout depends only on the boxes and edges.
  const shape = JSON.stringify([graph.edges, graph.boxes.map(({ id }) => id)]);
  const frame = useRef<HTMLDivElement>(null);
  const frameWidth = useWidth(frame);
  const layout = useMemo(() => fittedColumns(graph, frameWidth), [shape, frameWidth]);
  const { width, height } = layout;
  const [hoveredId, setHoveredId] = useState('');
  const edges = layout.edges.map((d, i) => {
    return h('path', { key: i, d, class: graph.edges[i].includes(hoveredId) ? 'pointed' : '' });
  });
  const drawn = graph.boxes.map((box) => {
    const style = placed(layout.boxes.get(box.id));
    return h(Box, { key: box.id, box, graph, style, setHoveredId });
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
        { class: 'canvas compact', style: canvasStyle(layout, frameWidth) },
        h('svg', { width, height, 'aria-hidden': 'true' }, edges),
        drawn,
      ),
    ),
    h(Caption, { graph, stages }),
  );
}

function fittedColumns(graph: StepGraph, frameWidth: number): Layout {
  const { count, height, boxes, routes } = inColumns(graph);
  const boxWidth = clamp(BOX_WIDTH, (frameWidth * BOXES_SHARE) / count);
  const gap = clamp(COLUMN_GAP, (frameWidth - count * boxWidth) / Math.max(1, count - 1));
  const width = count * boxWidth + (count - 1) * gap;
  const size = { width: boxWidth, height: BOX_HEIGHT };
  const left = ({ column }: Cell): number => column * (boxWidth + gap);
  const pathOf = (route: readonly Cell[]): string => {
    const sides = route.flatMap((cell) =>
      [0, boxWidth].map((x) => ({ x: left(cell) + x, y: cell.y })),
    );
    // The arrow runs from the right side of the first box to the left side of the last.
    return arrow(sides.slice(1, -1), 'right');
  };
  const places = [...boxes].map(([id, cell]) => {
    return [id, { ...size, x: left(cell) + boxWidth / 2, y: cell.y }] as const;
  });
  const across = {
    width,
    height,
    boxes: new Map(places),
    groups: new Map(),
    edges: routes.map(pathOf),
  };
  return orDownwards(across, { ...graph, groups: [] }, size, frameWidth);
}

function clamp({ least, most }: typeof BOX_WIDTH, pixels: number): number {
  return Math.floor(Math.min(most, Math.max(least, pixels)));
}

interface BoxProps {
  readonly box: StepBox;
  readonly graph: StepGraph;
  readonly style: Readonly<Record<string, string>>;
  readonly setHoveredId: (id: string) => void;
}

/** For example, "view totals, from orders and customers". */
function tooltipOf({ id, name, kind, counts }: StepBox, graph: StepGraph): string {
  const producers = new Set(graph.edges.filter(([, to]) => to === id).map(([from]) => from));
  const inputs = graph.boxes.filter((other) => producers.has(other.id)).map((other) => other.name);
  let text = `${kind} ${name}`;
  if (inputs.length > 0) text += `, from ${inputs.join(' and ')}`;
  if (counts !== '') text += `; ${counts}`;
  return text;
}

function Box({ box, graph, style, setHoveredId }: BoxProps): ComponentChild {
  const { id, name, kind, counts, warning, timePercent, state } = box;
  const kindLabel = kind === 'table' || kind === 'output' ? '' : kind;
  const isEnd = ['source', 'table', 'output', 'sink'].includes(kind);
  const flow =
    warning === ''
      ? h('span', { class: 'name passed' }, counts)
      : h('span', { class: 'warn' }, warning);
  return h(
    'div',
    {
      class: isEnd ? 'step file' : 'step',
      style,
      title: tooltipOf(box, graph),
      onPointerEnter: () => setHoveredId(id),
      onPointerLeave: () => setHoveredId(''),
    },
    h(
      'span',
      { class: 'row' },
      h('b', {}, name),
      timePercent === undefined ? null : shareText(timePercent),
    ),
    h('span', { class: 'row soft' }, state ?? kindLabel, flow),
    timePercent === undefined ? null : h(ShareBar, { percent: timePercent }),
  );
}

/** The line below the graph: the load of each stage, and what the percentages mean. */
function Caption({ graph: { groups, boxes }, stages }: ViewGraphProps): ComponentChild {
  const loads = groups.map(({ id, label }) => {
    const stage = stages.find(({ name }) => name === id);
    if (!stage?.says) return null;
    const text = `${label}: ${stage.says}${stage.isLimit ? ', slowest' : ''}. `;
    return h('span', { key: id, class: stage.isLimit ? 'warn' : '' }, text);
  });
  const percents = boxes.flatMap(({ timePercent }) => timePercent ?? []);
  const shownPercent = percents.reduce((sum, percent) => sum + percent, 0);
  const rest = shareText(Math.max(0, 100 - shownPercent));
  const legend = `Boxes show their share of recent query time, and the rows that they hold. Logging state and writing results take ${rest}.`;
  return h('p', { class: 'caption soft' }, loads, shownPercent > 0 ? legend : null);
}
