import { type ComponentChild, h } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { WayStep } from '../view.ts';
import type { TabProps } from './tab-props.ts';

interface WayProps extends TabProps {
  /** Its id; empty: it is asked for. */
  readonly tuple: string;
  readonly follow: (tuple: string) => void;
}

/** The trace of one record. */
export function WayTab({ api, card, tuple, follow }: WayProps): ComponentChild {
  const [typed, setTyped] = useState(tuple);
  const [way, setWay] = useState<readonly WayStep[] | string>('');
  useEffect(() => {
    setTyped(tuple);
    if (tuple === '') return setWay('');
    let isOver = false;
    setWay('Searching the job’s logs…');
    const read = api.get<readonly WayStep[]>('api/trace', { job: card.job, tuple });
    void read
      .catch((error: Error) => error.message)
      .then((found) => {
        if (!isOver) setWay(found);
      });
    return () => {
      isOver = true;
    };
  }, [api, card.job, tuple]);
  const ask = (event: Event): void => {
    event.preventDefault();
    follow(typed.trim());
  };
  return h(
    'div',
    { class: 'none' },
    h(
      'form',
      { class: 'ask', onSubmit: ask },
      h('input', {
        value: typed,
        'aria-label': 'Record ID',
        placeholder: 'Record ID, such as in.txt:17',
        onInput: (event: Event) => setTyped((event.target as HTMLInputElement).value),
      }),
      h('button', { class: 'act' }, 'Trace record'),
    ),
    h('p', { class: 'soft' }, 'IDs count from 0, so in.txt:17 is the 18th record of in.txt.'),
    typeof way === 'string'
      ? h('p', { class: 'soft', role: 'status' }, way)
      : h(
          'ol',
          { class: 'way' },
          way.map(({ where, says }, i) =>
            h('li', { key: i }, h('b', {}, where), h('span', {}, says)),
          ),
        ),
  );
}
