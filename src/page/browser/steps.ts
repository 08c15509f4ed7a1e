/**
 * Draws the steps of a Python job in the web UI. The dagre library lays out the graph, and the
 * boxes are HTML elements over an SVG of arrows.
 */
import { Graph, layout } from '@dagrejs/dagre';
import { type ComponentChild, h } from 'preact';
import { useMemo } from 'preact/hooks';
import type { FlowPart, StepBox, StepGraph } from '../view.ts';

export type Stage = Extract<FlowPart, { kind: 'stage' }>;

/** In pixels. */
const BOX = { width: 148, height: 66 };
const MARGIN = 4;
/** The SVG path of an arrowhead that points right, relative to its tip. */
const ARROWHEAD = 'm-5 -4l5 4l-5 4';

interface Point {
  readonly x: number;
  readonly y: number;
}

interface Size {
  readonly width: number;
  readonly height: number;
}

interface Layout extends Size {
  /** By id, the middle of each box and group. */
  readonly boxes: ReadonlyMap<string, Point & Size>;
  readonly groups: ReadonlyMap<string, Point & Size>;
  readonly edges: readonly (readonly Point[])[];
}

/** One box for each source, step and sink, grouped by the stage that runs it. */
export function Steps({
  steps,
  stages,
}: {
  readonly steps: StepGraph;
  readonly stages: readonly Stage[];
}): ComponentChild {
  // Counts change every second; the shape does not.
  const { width, height, boxes, groups, edges } = useMemo(
    () => layOut(steps),
    [JSON.stringify(steps.edges)],
  );
  const names = new Map(steps.boxes.map(({ id, name }) => [id, name]));
  const inputsOf = (id: string): string[] =>
    steps.edges.flatMap(([from, to]) => (to === id ? (names.get(from) ?? []) : []));
  return h(
    'div',
    { class: 'steps scroll', tabIndex: 0, role: 'group', 'aria-label': 'Graph of the steps' },
    h(
      'div',
      { class: 'canvas', style: { width: `${width}px`, height: `${height}px` } },
      steps.groups.map(({ id, label }) =>
        h(Group, {
          key: id,
          label,
          stage: stages.find(({ name }) => name === id),
          place: groups.get(id),
        }),
      ),
      h(
        'svg',
        { width, height, 'aria-hidden': 'true' },
        edges.map((points, i) => h('path', { key: i, d: arrow(points) })),
      ),
      steps.boxes.map((box) =>
        h(Box, { key: box.id, box, inputs: inputsOf(box.id), place: boxes.get(box.id) }),
      ),
    ),
  );
}

interface GroupProps {
  readonly label: string;
  readonly stage: Stage | undefined;
  readonly place: (Point & Size) | undefined;
}

/** The frame of a stage, with its name above the steps and its load below them. */
function Group({ label, stage, place }: GroupProps): ComponentChild {
  const { says = '', dead = 0, isLimit = false } = stage ?? {};
  const failed = dead > 0 ? `${dead.toLocaleString('en')} failed` : '';
  const row = (text: string, warning: string): ComponentChild =>
    h(
      'span',
      { class: 'row' },
      h('span', { class: 'name' }, text),
      h('span', { class: 'warn' }, warning),
    );
  return h(
    'div',
    { class: isLimit ? 'group soft limit' : 'group soft', style: placed(place), title: label },
    row(label, isLimit ? 'slowest' : ''),
    row(says, failed),
  );
}

interface BoxProps {
  readonly box: StepBox;
  readonly inputs: readonly string[];
  readonly place: (Point & Size) | undefined;
}

function Box({ box: { name, kind, counts, warning }, inputs, place }: BoxProps): ComponentChild {
  const isEnd = kind === 'source' || kind === 'sink';
  const title = inputs.length === 0 ? name : `${name}, from ${inputs.join(' and ')}`;
  return h(
    'div',
    { class: isEnd ? 'step file' : 'step', style: placed(place), title },
    h('b', {}, name),
    h('span', { class: 'row soft' }, kind, h('span', { class: 'warn' }, warning)),
    h('span', { class: 'row' }, counts),
  );
}

function layOut({ boxes, edges, groups }: StepGraph): Layout {
  const graph = new Graph({ compound: true });
  graph.setGraph({
    rankdir: 'LR',
    nodesep: 24,
    ranksep: 28,
    edgesep: 24,
    marginx: MARGIN,
    marginy: MARGIN,
  });
  const groupId = (id: string): string => `group ${id}`;
  for (const { id } of groups) graph.setNode(groupId(id), {});
  for (const { id, group } of boxes) {
    graph.setNode(id, { ...BOX });
    if (group !== null) graph.setParent(id, groupId(group));
  }
  for (const [from, to] of edges) graph.setEdge(from, to, {});
  layout(graph);
  const { width = 0, height = 0 } = graph.graph();
  return {
    width,
    height,
    boxes: new Map(boxes.map(({ id }) => [id, graph.node(id)])),
    groups: new Map(groups.map(({ id }) => [id, graph.node(groupId(id))])),
    edges: edges.map(([from, to]) => {
      const start: Point = graph.node(from);
      const end: Point = graph.node(to);
      // Only an edge that passes a column of boxes needs the route that was found for it.
      const isLong = end.x - start.x > 2 * BOX.width;
      const between: Point[] = isLong ? graph.edge(from, to).points.slice(1, -1) : [];
      return [
        { x: start.x + BOX.width / 2, y: start.y },
        ...between,
        { x: end.x - BOX.width / 2, y: end.y },
      ];
    }),
  };
}

/** The CSS position of a box, given its centre and size. */
function placed(place: (Point & Size) | undefined): Record<string, string> {
  const { x = 0, y = 0, width = 0, height = 0 } = place ?? {};
  return {
    left: `${x - width / 2}px`,
    top: `${y - height / 2}px`,
    width: `${width}px`,
    height: `${height}px`,
  };
}

/** A smooth line through `points` that leaves and arrives horizontally, with a head at its end. */
export function arrow(points: readonly Point[]): string {
  const curves = points.slice(1).map(({ x, y }, i) => {
    const middle = (points[i].x + x) / 2;
    return `C${middle} ${points[i].y} ${middle} ${y} ${x} ${y}`;
  });
  return `M${points[0].x} ${points[0].y}${curves.join('')}${ARROWHEAD}`;
}
