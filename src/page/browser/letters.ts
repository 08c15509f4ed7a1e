import { type ComponentChild, h } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { LetterGroup, Letters } from '../view.ts';
import type { CommandProps } from './tab-props.ts';

interface LettersProps extends CommandProps {
  /** Opens the trace of a record. */
  readonly follow: (tuple: string) => void;
}

/** Failed records, with the error output of their operators. */
export function LettersTab({ api, card, reach, follow }: LettersProps): ComponentChild {
  const [letters, setLetters] = useState<Letters | string>('Loading the dead-letter queue…');
  // A copy, so that letters which arrive meanwhile do not replace the one that is being read.
  const [chosen, setChosen] = useState<LetterGroup | null>(null);
  useEffect(() => {
    const read = api.get<Letters>('api/letters', { job: card.job });
    void read.catch((error: Error) => error.message).then(setLetters);
  }, [api, card.job, card.dead]);
  useEffect(() => {
    if (typeof letters === 'string' || letters.groups.some(({ id }) => id === chosen?.id)) return;
    setChosen(letters.groups.at(0) ?? null);
  }, [letters]);
  if (typeof letters === 'string') return h('p', { class: 'none soft' }, letters);
  const { groups, retaken, isPart } = letters;
  if (groups.length === 0 && card.dead > 0 && retaken === 0) {
    const command = `rainstorm dlq ls ${card.job.slice(0, 8)} --earlier${reach}`;
    const says = 'This run has stored no failed record yet. To list those of earlier runs, run ';
    return h('p', { class: 'none soft' }, says, h('code', {}, command));
  }
  if (groups.length === 0) {
    const says =
      retaken === 0
        ? 'The dead-letter queue is empty: no record has failed.'
        : `The dead-letter queue is empty: ${retaken.toLocaleString('en')} failed ${retaken === 1 ? 'record was' : 'records were'} retried or dismissed.`;
    return h('p', { class: 'none soft' }, says);
  }
  const group = chosen ?? groups[0];
  const save = async (): Promise<void> => {
    download(`${card.name}-dead-inputs.txt`, await api.text('api/inputs', { job: card.job }));
  };
  const count =
    card.dead === 1 ? '1 failed record' : `${card.dead.toLocaleString('en')} failed records`;
  return h(
    'div',
    { class: 'letters' },
    h(
      'div',
      {},
      h(
        'ul',
        {},
        groups.map((each) => {
          const choose = (): void => setChosen(each);
          return h(
            'li',
            { key: each.id },
            h(GroupButton, { group: each, isChosen: each.id === group.id, choose }),
          );
        }),
      ),
      h('p', { class: 'none' }, h('button', { class: 'act', onClick: save }, `Download ${count}`)),
      h(
        'p',
        { class: 'soft' },
        'After fixing the script, run ',
        h('code', {}, `rainstorm dlq retry ${card.job.slice(0, 8)}${reach}`),
        ' to reprocess them.',
      ),
      isPart ? h('p', { class: 'soft' }, 'Only the most recent failures are shown.') : null,
    ),
    h(Letter, { group, follow }),
  );
}

interface GroupProps {
  readonly group: LetterGroup;
  readonly isChosen: boolean;
  readonly choose: () => void;
}

function GroupButton({ group, isChosen, choose }: GroupProps): ComponentChild {
  const { cause, count, stage, from, to } = group;
  const times = from === null || to === null ? '' : `, ${spanText(from, to)}`;
  return h(
    'button',
    { 'aria-pressed': isChosen, onClick: choose },
    h('b', {}, cause),
    h(
      'span',
      { class: 'soft' },
      `${count} ${count === 1 ? 'record' : 'records'} in ${stage}${times}`,
    ),
  );
}

function Letter({
  group,
  follow,
}: Pick<LettersProps, 'follow'> & { readonly group: LetterGroup }): ComponentChild {
  const { stage, newest } = group;
  const { id, origin, result, key, value, reason, trace } = newest;
  const isRejected = stage === 'source' || stage === 'sink';
  return h(
    'div',
    { class: 'letter' },
    h(
      'div',
      { class: 'soft' },
      `Failed record: ${origin}`,
      isRejected || result !== null
        ? null
        : h('button', { class: 'act trace', onClick: () => follow(id) }, `Trace ${id}`),
    ),
    h('pre', { tabIndex: 0 }, value),
    key === id ? null : h('div', { class: 'soft' }, 'Key ', h('code', {}, key)),
    h(
      'div',
      { class: 'soft' },
      isRejected ? `Rejected by the ${stage}` : `Error output of ${stage}, which ${reason}`,
    ),
    h('pre', { tabIndex: 0 }, isRejected ? reason : trace.trimEnd() || '(none)'),
  );
}

function spanText(from: number, to: number): string {
  const time = (at: number): string => {
    const text = new Date(at).toLocaleTimeString([], { hour: '2-digit', minute: '2-digit' });
    const isToday = new Date(at).toDateString() === new Date().toDateString();
    return isToday ? text : `${new Date(at).toLocaleDateString()} ${text}`;
  };
  return time(from) === time(to) ? time(from) : `${time(from)} to ${time(to)}`;
}

function download(name: string, text: string): void {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([text], { type: 'text/plain' }));
  link.download = name;
  link.click();
  URL.revokeObjectURL(link.href);
}
