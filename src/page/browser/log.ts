import { type ComponentChild, h } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { LogPart } from '../view.ts';
import type { TabProps } from './tab-props.ts';

const FOLLOW_MS = 2000;
/** So much of a log that is followed for long is kept. */
const SHOWN_CHARS_MAX = 512 * 1024;

interface LogProps extends TabProps {
  /** `STAGE-INDEX` of a task; empty for the job. */
  readonly chosen: string;
  readonly choose: (task: string) => void;
}

/** The end of a log, and what follows. */
export function LogTab({ api, card, chosen, choose }: LogProps): ComponentChild {
  const [text, setText] = useState('');
  const [node, setNode] = useState('');
  const box = useRef<HTMLPreElement>(null);
  useEffect(() => {
    let isOver = false;
    let timer = 0;
    let last: LogPart | null = null;
    setText('');
    const read = async (): Promise<void> => {
      const [stage, index] = chosen.split('-');
      const task = chosen === '' ? {} : { stage, index };
      try {
        const from = last === null ? {} : { from: last.next, node: last.node ?? '' };
        const part: LogPart = await api.get('api/log', { job: card.job, ...task, ...from });
        const hasMoved = part.node !== last?.node;
        last = part;
        if (isOver) return;
        setNode(part.node ?? '');
        setText((known) => ((hasMoved ? '' : known) + part.text).slice(-SHOWN_CHARS_MAX));
      } catch (error) {
        if (!isOver) setText((known) => known || `${(error as Error).message}\n`);
      }
      if (!isOver) timer = window.setTimeout(read, FOLLOW_MS);
    };
    void read();
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [api, card.job, chosen]);
  useEffect(() => {
    const { current } = box;
    const isAtEnd =
      current !== null && current.scrollHeight - current.scrollTop < 2 * current.clientHeight + 60;
    if (isAtEnd) current.scrollTop = current.scrollHeight;
  }, [text]);
  const onChange = (event: Event): void => choose((event.target as HTMLSelectElement).value);
  return h(
    'div',
    { class: 'log' },
    h(
      'label',
      { class: 'soft' },
      'Show the log of ',
      h(
        'select',
        { value: chosen, onChange },
        h('option', { value: '' }, 'the job'),
        card.tasks.map(({ name, stage, index }) =>
          h('option', { key: name, value: `${stage}-${index}` }, name),
        ),
      ),
    ),
    node === '' ? null : h('span', { class: 'soft' }, ` on ${node}`),
    h('pre', { ref: box, tabIndex: 0, 'aria-label': 'Log' }, text || 'The log is empty.'),
  );
}
