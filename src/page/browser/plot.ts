/** One chart on a canvas, drawn by uPlot. It follows the size of its box and the color scheme. */
import uPlot from 'uplot';
import type { Chart, ChartMark } from '../view.ts';
import { units } from './units.ts';

const HEIGHT = 132;
/** Room above the plot for the labels of marks. */
const TOP = 18;
const FONT_PX = 11;
const FONT = 'system-ui, sans-serif';
/** A young job does not stretch its few points across the whole width. */
const SPAN_MS_MIN = 60_000;
const SERIES = [{ color: '--work' }, { color: '--second', dash: [5, 3] }];

export class Plot {
  readonly #box: HTMLElement;
  readonly #plot: uPlot;
  readonly #resizes = new ResizeObserver(() => this.#plot.setSize(this.#size));
  readonly #themes = new MutationObserver(() => this.#recolor());
  readonly #scheme = matchMedia('(prefers-color-scheme: dark)');
  readonly #recolor = (): void => this.#plot.redraw(false, true);
  #marks: readonly ChartMark[] = [];

  /** @param pointed called with the index of the point under the pointer in any chart, or null */
  constructor(box: HTMLElement, { unit, series }: Chart, pointed: (index: number | null) => void) {
    this.#box = box;
    const options: uPlot.Options = {
      ...this.#size,
      ms: 1,
      padding: [TOP, 8, 0, 0],
      legend: { show: false },
      cursor: { y: false, drag: { x: false }, points: { show: false }, sync: { key: 'charts' } },
      scales: {
        x: { range: (_, first, last) => this.#timeRange(first, last) },
        y: { range: (_, __, most) => [0, Math.max(1, (most ?? 0) * 1.08)] },
      },
      axes: this.#axes(unit),
      series: [{}, ...series.map((_, i) => this.#series(i))],
      hooks: {
        drawAxes: [(plot) => this.#drawMarks(plot)],
        setCursor: [({ cursor }) => pointed(cursor.idx ?? null)],
      },
    };
    this.#plot = new uPlot(options, [[], ...series.map(() => [])], box);
    this.#resizes.observe(box);
    this.#themes.observe(document.documentElement, { attributeFilter: ['data-theme'] });
    this.#scheme.addEventListener('change', this.#recolor);
  }

  show(times: readonly number[], { series }: Chart, marks: readonly ChartMark[]): void {
    this.#marks = marks;
    this.#plot.setData([[...times], ...series.map(({ values }) => [...values])]);
  }

  destroy(): void {
    this.#resizes.disconnect();
    this.#themes.disconnect();
    this.#scheme.removeEventListener('change', this.#recolor);
    this.#plot.destroy();
  }

  get #size(): { width: number; height: number } {
    return { width: this.#box.clientWidth, height: HEIGHT };
  }

  /** Includes the marks, which may be newer than the last point. */
  #timeRange(first: number, last: number): [number, number] {
    const times = this.#marks.map(({ at }) => at);
    const from = Math.min(first, ...times);
    return [from, Math.max(last, from + SPAN_MS_MIN, ...times)];
  }

  /** A canvas understands neither variables nor `light-dark()`, so the browser resolves them on the box. */
  #color(variable: string): string {
    this.#box.style.color = `var(${variable})`;
    return getComputedStyle(this.#box).color;
  }

  #series(index: number): uPlot.Series {
    const { color, dash = [] } = SERIES[index];
    const stroke = (): string => this.#color(color);
    const points = { show: false, size: 4, fill: stroke, filter: isolatedPoints };
    return { stroke, width: 1.5, dash: dash.map((length) => length * uPlot.pxRatio), points };
  }

  #axes(unit: Chart['unit']): uPlot.Axis[] {
    const { format, steps } = units[unit];
    const shared = {
      font: `${FONT_PX}px ${FONT}`,
      stroke: () => this.#color('--soft'),
      ticks: { show: false },
    };
    const time: uPlot.Axis = {
      ...shared,
      size: 22,
      space: 90,
      grid: { show: false },
      values: (_, ticks, __, ___, step) => ticks.map((at) => clockTime(at, step < 60_000)),
    };
    const value: uPlot.Axis = {
      ...shared,
      size: 58,
      space: 24,
      incrs: [...steps],
      grid: { stroke: () => this.#color('--rule'), width: 1 },
      values: (_, ticks) => ticks.map(format),
    };
    return [time, value];
  }

  /** A label that would cover a newer one is left out; the list under the charts names the marks. */
  #drawMarks(plot: uPlot): void {
    const { ctx, bbox } = plot;
    const ratio = uPlot.pxRatio;
    ctx.save();
    ctx.font = `${FONT_PX * ratio}px ${FONT}`;
    ctx.textAlign = 'left';
    ctx.textBaseline = 'bottom';
    ctx.lineWidth = ratio;
    ctx.setLineDash([2 * ratio, 2 * ratio]);
    let free = ctx.canvas.width;
    for (const { at, kind } of [...this.#marks].reverse()) {
      const x = Math.round(plot.valToPos(at, 'x', true)) + 0.5;
      ctx.strokeStyle = ctx.fillStyle = this.#color(kind === 'restart' ? '--warn' : '--ink');
      ctx.beginPath();
      ctx.moveTo(x, bbox.top - 3 * ratio);
      ctx.lineTo(x, bbox.top + bbox.height);
      ctx.stroke();
      const { width } = ctx.measureText(kind);
      const left = Math.min(x - width / 2, ctx.canvas.width - width);
      if (left + width > free) continue;
      ctx.fillText(kind, left, bbox.top - 4 * ratio);
      free = left - 4 * ratio;
    }
    ctx.restore();
  }
}

/** A value between two gaps is on no line, so it gets a dot. */
function isolatedPoints({ data }: uPlot, series: number): number[] {
  const isKnown = (i: number): boolean => (data[series][i] ?? null) !== null;
  return [...data[0].keys()].filter((i) => isKnown(i) && !isKnown(i - 1) && !isKnown(i + 1));
}

function clockTime(at: number, hasSeconds: boolean): string {
  const seconds = hasSeconds ? ({ second: '2-digit' } as const) : {};
  return new Date(at).toLocaleTimeString([], { hour: 'numeric', minute: '2-digit', ...seconds });
}
