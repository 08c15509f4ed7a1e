/** Stopping a job from the Tasks tab. */
import { type ComponentChild, h } from 'preact';
import { useState } from 'preact/hooks';
import type { CommandProps, TabProps } from './tab-props.ts';

const EFFECT =
  'Stopping ends the input, processes the records that were read, and writes the final results. A stopped job cannot be resumed.';

export function HowToStop({ card, reach }: CommandProps): ComponentChild {
  return h(
    'p',
    { class: 'none soft' },
    'This web UI is read-only, because it was started without ',
    h('code', {}, '--ui-actions'),
    '. To stop this job, run ',
    h('code', {}, `rainstorm stop ${card.job.slice(0, 8)}${reach}`),
  );
}

/** The name is typed, so that the right job ends. */
export function Stop({ api, card }: TabProps): ComponentChild {
  const [name, setName] = useState('');
  const [says, setSays] = useState('');
  const stop = async (event: Event): Promise<void> => {
    event.preventDefault();
    const stopped = api.post<{ state: string }>('api/stop', { job: card.job, name });
    setSays(
      await stopped.then(
        ({ state }) => `The job is ${state}.`,
        (error: Error) => error.message,
      ),
    );
  };
  return h(
    'form',
    { class: 'stop', onSubmit: stop },
    h('p', { class: 'soft' }, EFFECT),
    h(
      'label',
      {},
      'To stop this job, type its name: ',
      h('input', {
        value: name,
        onInput: (event: Event) => setName((event.target as HTMLInputElement).value),
      }),
    ),
    h('button', { class: 'act', disabled: name !== card.name }, 'Stop job'),
    h('span', { role: 'status' }, says),
  );
}
