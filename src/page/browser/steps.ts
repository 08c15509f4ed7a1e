/**
 * Draws the steps of a Python job in the web UI. The boxes are HTML elements over an SVG of arrows.
 */
import { type ComponentChild, h } from 'preact';
import { useMemo, useRef } from 'preact/hooks';
import type { FlowPart, StepBox, StepGraph } from '../view.ts';
import { canvasStyle, fittedLayout, type Place, placed, useWidth } from './graph-layout.ts';

export type Stage = Extract<FlowPart, { kind: 'stage' }>;

/** In pixels. */
const BOX = { width: 148, height: 66 };

/** One box for each source, step and sink, grouped by the stage that runs it. */
export function Steps({
  steps,
  stages,
}: {
  readonly steps: StepGraph;
  readonly stages: readonly Stage[];
}): ComponentChild {
  const frame = useRef<HTMLDivElement>(null);
  const frameWidth = useWidth(frame);
  // Counts change every second; the shape does not.
  const layout = useMemo(
    () => fittedLayout(steps, BOX, frameWidth),
    [JSON.stringify(steps.edges), frameWidth],
  );
  const { width, height, boxes, groups, edges } = layout;
  const names = new Map(steps.boxes.map(({ id, name }) => [id, name]));
  const inputsOf = (id: string): string[] =>
    steps.edges.flatMap(([from, to]) => (to === id ? (names.get(from) ?? []) : []));
  return h(
    'div',
    {
      class: 'steps scroll',
      ref: frame,
      tabIndex: 0,
      role: 'group',
      'aria-label': 'Graph of the steps',
    },
    h(
      'div',
      { class: 'canvas', style: canvasStyle(layout, frameWidth) },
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
        edges.map((d, i) => h('path', { key: i, d })),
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
  readonly place: Place | undefined;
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
  readonly place: Place | undefined;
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
