/**
 * Lays out a directed graph in columns, from left to right, for `view-graph.ts`.
 *
 * Each box goes to the right of the boxes that feed it. An edge that skips a column gets a thin
 * "lane" there, so that it crosses no box. Each column is then sorted to reduce crossings.
 *
 * The graph is only as high as its fullest column. The dagre library aligns each box with its
 * neighbours instead, which spreads a dozen tables over several screens.
 */
import type { StepGraph } from '../view.ts';

/** In pixels. */
export const BOX_HEIGHT = 42;
const BOX_GAP = 6;
const LANE_HEIGHT = 2;
/** How many times the columns are sorted. */
const SWEEPS = 4;

/** A box, or a lane in which the edges from one box pass a column. */
export interface Cell {
  readonly isLane: boolean;
  readonly column: number;
  /** The vertical position of its middle, in pixels. */
  y: number;
  readonly neighbours: Set<Cell>;
}

export interface Columns {
  readonly count: number;
  readonly height: number;
  readonly boxes: ReadonlyMap<string, Cell>;
  /** For each edge, its producer, its lanes and its consumer. */
  readonly routes: readonly (readonly Cell[])[];
}

export function inColumns(graph: StepGraph): Columns {
  const numbers = columnNumbers(graph);
  const count = Math.max(...numbers.values()) + 1;
  const columns = Array.from({ length: count }, (): Cell[] => []);
  const cells = new Map<string, Cell>();
  // Finds or creates the box `id`, or its lane in another column.
  const cellOf = (id: string, column = numbers.get(id) ?? 0): Cell => {
    const isLane = column !== numbers.get(id);
    const known = cells.get(`${column} ${id}`);
    if (known !== undefined) return known;
    const cell = { isLane, column, y: 0, neighbours: new Set<Cell>() };
    cells.set(`${column} ${id}`, cell);
    columns[column].push(cell);
    return cell;
  };
  const boxes = new Map(graph.boxes.map(({ id }) => [id, cellOf(id)]));
  const routes = graph.edges.map(([from, to]) => {
    const start = cellOf(from);
    const end = cellOf(to);
    const route = [start];
    for (let column = start.column + 1; column < end.column; column++) {
      route.push(cellOf(from, column));
    }
    route.push(end);
    for (let i = 1; i < route.length; i++) {
      route[i].neighbours.add(route[i - 1]);
      route[i - 1].neighbours.add(route[i]);
    }
    return route;
  });
  const height = Math.max(...columns.map(heightOf));
  untangle(columns, height);
  return { count, height, boxes, routes };
}

/**
 * Each box is as far left as its producers allow, except that the ends of the graph line up on the
 * right.
 */
function columnNumbers({ boxes, edges }: StepGraph): Map<string, number> {
  const numbers = new Map<string, number>();
  const numberOf = (id: string): number => {
    const known = numbers.get(id);
    if (known !== undefined) return known;
    const producers = edges.filter(([, to]) => to === id);
    const number = Math.max(0, ...producers.map(([from]) => numberOf(from) + 1));
    numbers.set(id, number);
    return number;
  };
  const last = Math.max(...boxes.map(({ id }) => numberOf(id)));
  for (const { id } of boxes) {
    const hasProducer = numberOf(id) > 0;
    const hasConsumer = edges.some(([from]) => from === id);
    if (hasProducer && !hasConsumer) numbers.set(id, last);
  }
  return numbers;
}

/**
 * Reduces crossings with the barycenter heuristic: each cell moves to the mean position of its
 * neighbours in the column that was sorted just before. The sweeps alternate in direction.
 */
function untangle(columns: readonly Cell[][], height: number): void {
  for (const column of columns) spread(column, height);
  for (let sweep = 0; sweep < SWEEPS; sweep++) {
    const isFromRight = sweep % 2 === 0;
    for (const column of isFromRight ? columns.toReversed() : columns) {
      for (const cell of column) {
        const sortedColumn = isFromRight ? cell.column + 1 : cell.column - 1;
        const placed = [...cell.neighbours].filter((other) => other.column === sortedColumn);
        if (placed.length > 0) cell.y = placed.reduce((sum, { y }) => sum + y, 0) / placed.length;
      }
      column.sort((a, b) => a.y - b.y);
      spread(column, height);
    }
  }
}

/** Spaces the cells of a column evenly over `height`, in their current order. */
function spread(column: readonly Cell[], height: number): void {
  const spare = (height - heightOf(column)) / column.length;
  let top = 0;
  for (const cell of column) {
    const room = heightOf([cell]) + spare;
    cell.y = top + room / 2;
    top += room;
  }
}

function heightOf(column: readonly Cell[]): number {
  return column.reduce((sum, { isLane }) => sum + (isLane ? LANE_HEIGHT : BOX_HEIGHT + BOX_GAP), 0);
}
