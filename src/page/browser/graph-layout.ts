/**
 * Places the boxes of a graph with the dagre library: from left to right if that fits the available
 * width, and otherwise from top to bottom.
 */
import { Graph, layout } from '@dagrejs/dagre';
import type { RefObject } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { StepGraph } from '../view.ts';

/** In pixels. */
const MARGIN = 4;
/** The SVG paths of an arrowhead, relative to its tip. */
const ARROWHEADS = { right: 'm-5 -4l5 4l-5 4', down: 'm-4 -5l4 5l4 -5' } as const;
/** A group's name and load are above and below its boxes, in half of the space that separates them there. */
const SPACING = {
  right: { rankdir: 'LR', nodesep: 24, ranksep: 28, edgesep: 24 },
  down: { rankdir: 'TB', nodesep: 16, ranksep: 16, edgesep: 12 },
} as const;
const GROUPED_RANKSEP = 44;
/** From top to bottom, there is room for long names. */
const WIDE_BOX_WIDTH = 300;
const ZOOM_ACROSS_MIN = 0.75;

type Direction = keyof typeof ARROWHEADS;

interface Point {
  readonly x: number;
  readonly y: number;
}

export interface Size {
  readonly width: number;
  readonly height: number;
}

/** A middle and a size. */
export type Place = Point & Size;

export interface Layout extends Size {
  /** By id. */
  readonly boxes: ReadonlyMap<string, Place>;
  readonly groups: ReadonlyMap<string, Place>;
  /** The SVG path of each edge. */
  readonly edges: readonly string[];
}

export function fittedLayout(graph: StepGraph, box: Size, frameWidth: number): Layout {
  return orDownwards(layOut(graph, box, 'right'), graph, box, frameWidth);
}

/** Keeps `across` if it fits after shrinking a little, or if the graph would be no narrower from top to bottom. */
export function orDownwards(
  across: Layout,
  graph: StepGraph,
  box: Size,
  frameWidth: number,
): Layout {
  if (across.width * ZOOM_ACROSS_MIN <= frameWidth) return across;
  const wide = layOut(graph, { ...box, width: WIDE_BOX_WIDTH }, 'down');
  const down = wide.width <= frameWidth ? wide : layOut(graph, box, 'down');
  return down.width < across.width ? down : across;
}

function layOut({ boxes, edges, groups }: StepGraph, box: Size, direction: Direction): Layout {
  const graph = new Graph({ compound: true });
  const needsRoom = direction === 'down' && groups.length > 0;
  graph.setGraph({
    ...SPACING[direction],
    ...(needsRoom && { ranksep: GROUPED_RANKSEP }),
    marginx: MARGIN,
    marginy: MARGIN,
  });
  const groupId = (id: string): string => `group ${id}`;
  for (const { id } of groups) graph.setNode(groupId(id), {});
  for (const { id, group } of boxes) {
    graph.setNode(id, { ...box });
    if (group !== null && groups.length > 0) graph.setParent(id, groupId(group));
  }
  for (const [from, to] of edges) graph.setEdge(from, to, {});
  layout(graph);
  const { width = 0, height = 0 } = graph.graph();
  const [axis, length] =
    direction === 'right' ? (['x', box.width] as const) : (['y', box.height] as const);
  return {
    width,
    height,
    boxes: new Map(boxes.map(({ id }) => [id, graph.node(id)])),
    groups: new Map(groups.map(({ id }) => [id, graph.node(groupId(id))])),
    edges: edges.map(([from, to]) => {
      const start: Point = graph.node(from);
      const end: Point = graph.node(to);
      // Only an edge that passes a rank of boxes needs the route that was found for it.
      const isLong = end[axis] - start[axis] > 2 * length;
      const between: Point[] = isLong ? graph.edge(from, to).points.slice(1, -1) : [];
      const first = { ...start, [axis]: start[axis] + length / 2 };
      const last = { ...end, [axis]: end[axis] - length / 2 };
      return arrow([first, ...between, last], direction);
    }),
  };
}

/** A smooth line through `points` that leaves and arrives in `direction`, with a head at its end. */
export function arrow(points: readonly Point[], direction: Direction): string {
  const curves = points.slice(1).map(({ x, y }, i) => {
    const from = points[i];
    const [middleX, middleY] = [(from.x + x) / 2, (from.y + y) / 2];
    return direction === 'right'
      ? `C${middleX} ${from.y} ${middleX} ${y} ${x} ${y}`
      : `C${from.x} ${middleY} ${x} ${middleY} ${x} ${y}`;
  });
  return `M${points[0].x} ${points[0].y}${curves.join('')}${ARROWHEADS[direction]}`;
}

/** The CSS position of a box. */
export function placed(place: Place | undefined): Record<string, string> {
  const { x = 0, y = 0, width = 0, height = 0 } = place ?? {};
  return {
    left: `${x - width / 2}px`,
    top: `${y - height / 2}px`,
    width: `${width}px`,
    height: `${height}px`,
  };
}

/** Below this, the text would be unreadable, so a wider graph scrolls. */
const ZOOM_MIN = 0.6;

/** The CSS size of a drawing, which shrinks to fit its frame. */
export function canvasStyle({ width, height }: Size, frameWidth: number): Record<string, string> {
  const zoom = Math.min(1, Math.max(ZOOM_MIN, frameWidth / width));
  return { width: `${width}px`, height: `${height}px`, zoom: `${zoom}` };
}

/** The width of an element in pixels. The component renders again when it changes. */
export function useWidth(element: RefObject<HTMLDivElement | null>): number {
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const measure = (): void => setWidth(element.current?.clientWidth ?? 0);
    const observer = new ResizeObserver(measure);
    if (element.current !== null) observer.observe(element.current);
    measure();
    return () => observer.disconnect();
  }, []);
  return width;
}
