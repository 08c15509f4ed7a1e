import { type ComponentChild, Fragment, h } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { FoundLog, PageView } from '../view.ts';
import type { Api } from './api.ts';
import { ThemeButton } from './theme.ts';

interface HeaderProps {
  readonly api: Api;
  readonly view: PageView;
  readonly problem: string;
  /** The job whose records a search can find; null if there is none. */
  readonly job: string | null;
  /** Opens the trace of a record. */
  readonly follow: (tuple: string) => void;
}

/** The search field, and the time of the latest data. */
export function Header({ api, view, problem, job, follow }: HeaderProps): ComponentChild {
  const [found, setFound] = useState<FoundLog | string | null>(null);
  return h(
    Fragment,
    {},
    h(
      'header',
      {},
      h('h1', {}, 'RainStorm'),
      h(Search, { api, job, setFound, follow }),
      h(
        'span',
        { class: problem === '' ? 'fresh soft' : 'fresh warn', role: 'status' },
        ...freshness(view, problem),
      ),
      h(ThemeButton, {}),
    ),
    found === null ? null : h(Found, { found, close: () => setFound(null) }),
  );
}

function freshness({ at, from, isLast }: PageView, problem: string): ComponentChild[] {
  const time = new Date(at).toLocaleTimeString();
  if (problem !== '') return [`${problem} since ${time}`];
  if (isLast) return [`${time}, the run has ended`];
  return [time, h('span', { class: 'wide' }, `, served by ${from}`)];
}

/** A record id: a source, a record number, and optional indexes of derived records. */
const TUPLE = /^\S.*:\d+(?:-\d+)*$/;

/** An address with a port looks like an id too, so the job must have a source of that name. */
async function isRecord(api: Api, job: string, tuple: string): Promise<boolean> {
  if (!TUPLE.test(tuple)) return false;
  return (await api.get<{ isRecord: boolean }>('api/record', { job, tuple })).isRecord;
}

interface SearchProps extends Pick<HeaderProps, 'job' | 'follow'> {
  readonly api: Api;
  readonly setFound: (found: FoundLog | string | null) => void;
}

function Search({ api, job, setFound, follow }: SearchProps): ComponentChild {
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const find = (event: KeyboardEvent): void => {
      const isTyping = event.target instanceof HTMLElement && event.target.matches('input, select');
      if (event.key !== '/' || isTyping) return;
      event.preventDefault();
      field.current?.focus();
    };
    document.addEventListener('keydown', find);
    return () => document.removeEventListener('keydown', find);
  }, []);
  const search = async (event: Event): Promise<void> => {
    event.preventDefault();
    const text = field.current?.value ?? '';
    setFound(null);
    if (text === '') return;
    setFound('Searching the logs…');
    try {
      if (job !== null && (await isRecord(api, job, text))) {
        setFound(null);
        follow(text);
      } else setFound(await api.get<FoundLog>('api/search', { text }));
    } catch (error) {
      setFound((error as Error).message);
    }
  };
  return h(
    'form',
    { role: 'search', onSubmit: search },
    h('input', {
      ref: field,
      type: 'search',
      'aria-label': 'Search for a record ID or log text',
      placeholder: 'Record ID (in.txt:17) or log text',
    }),
  );
}

function Found({ found, close }: { found: FoundLog | string; close: () => void }): ComponentChild {
  const button = h('button', { class: 'act', onClick: close }, 'Close');
  if (typeof found === 'string') return h('section', { class: 'found' }, h('p', {}, found), button);
  const { lines, isPart, problems } = found;
  const count =
    lines.length === 0
      ? 'No matching log lines.'
      : `${lines.length} matching ${lines.length === 1 ? 'line' : 'lines'}${isPart ? ' (more not shown)' : ''}`;
  return h(
    'section',
    { class: 'found', 'aria-label': 'Search results' },
    h('p', { class: 'soft' }, count, ' ', button),
    problems.map((problem) => h('p', { class: 'warn' }, problem)),
    h(
      'ol',
      { tabIndex: 0 },
      lines.map(({ where, text }) =>
        h('li', {}, h('span', { class: 'soft' }, where), h('code', {}, text)),
      ),
    ),
  );
}
