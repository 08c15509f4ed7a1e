import { type ComponentChild, h } from 'preact';
import type { Answer } from '../view.ts';
import type { Show } from './link.ts';

interface AnswersProps {
  readonly answers: readonly Answer[];
  /** The server has stopped answering since. */
  readonly isOld: boolean;
  readonly show: Show;
}

function asUnknown(answer: Answer): Answer {
  return { ...answer, says: 'Unknown', isBad: false, more: `Last known: ${answer.says}` };
}

/** What is said is read aloud when its words change, and nothing else is. */
export function Answers({ answers: latest, isOld, show }: AnswersProps): ComponentChild {
  const answers = isOld ? latest.map(asUnknown) : latest;
  return h(
    'section',
    { class: 'answers', 'aria-label': 'Health' },
    answers.map(({ question, says, isBad, more, about }) => {
      const go = (): void => {
        if (typeof about !== 'string') show(about.job, about.tab);
        document.getElementById(typeof about === 'string' ? about : 'panel')?.focus();
      };
      return h(
        'button',
        { key: question, onClick: go },
        h('span', { class: 'soft' }, question),
        h('strong', { class: isBad ? 'bad' : '', 'aria-live': 'polite' }, says),
        h('span', {}, more),
      );
    }),
  );
}
