import { type ComponentChild, h } from 'preact';
import { useState } from 'preact/hooks';
import type { StepSamples } from '../view.ts';
import { type Repeated, useRepeated } from './repeated.ts';
import type { TabProps } from './tab-props.ts';

const REFRESH_MS = 1500;

/** The job is sampled only while a tab asks for it. */
export function useSamples({ api, card }: TabProps, isPaused: boolean): Repeated<StepSamples[]> {
  return useRepeated(
    () => api.post<StepSamples[]>('api/samples', { job: card.job }),
    isPaused || !card.isLive ? null : REFRESH_MS,
  );
}

/** The latest output of each step. */
export function SamplesTab({ api, card }: TabProps): ComponentChild {
  const [isPaused, setPaused] = useState(false);
  const { value: steps, problem } = useSamples({ api, card }, isPaused);
  if (steps === null) {
    const text = card.isLive ? problem || 'Loading samples…' : 'Only a running job has samples.';
    return h('p', { class: 'none soft' }, text);
  }
  const toggle = (): void => setPaused(!isPaused);
  return h(
    'div',
    { class: 'samples' },
    h(
      'p',
      { class: 'none soft' },
      'A few recent output records of each step, newest first. ',
      card.isLive && h('button', { class: 'act', onClick: toggle }, isPaused ? 'Resume' : 'Pause'),
    ),
    problem === '' ? null : h('p', { class: 'warn' }, problem),
    steps.map((step) => h(Step, { ...step, key: step.id })),
  );
}

function Step(step: StepSamples): ComponentChild {
  const { name, kind } = step;
  return h(
    'div',
    { class: 'sample', role: 'group', 'aria-label': `Output of ${name}` },
    h('div', {}, h('h3', {}, name), h('span', { class: 'soft' }, kind)),
    h(Records, step),
  );
}

export function Records({ records }: StepSamples): ComponentChild {
  if (records.length === 0) return h('p', { class: 'soft' }, 'No output since sampling started.');
  return h(
    'ol',
    {},
    records.map(({ at, text }) =>
      h(
        'li',
        {},
        h('time', { class: 'soft wide' }, new Date(at).toLocaleTimeString()),
        h('pre', {}, text),
      ),
    ),
  );
}
