import type { Tab } from '../view.ts';

/** What the link names behind `#`: the token, and which job and tab are shown. */
export interface Link {
  readonly token: string;
  readonly job: string | null;
  readonly tab: Tab;
  /** What the tab shows: the record that is traced, or the task of a log. Empty for none. */
  readonly subject: string;
  /** What is wrong with the link; empty if nothing is. */
  readonly problem: string;
}

/** Opens a tab of a job. */
export type Show = (job: string, tab: Tab, subject?: string) => void;

const tabs: readonly Tab[] = [
  'charts',
  'tasks',
  'views',
  'samples',
  'letters',
  'way',
  'log',
  'proof',
];

/** `TOKEN/JOB/TAB/SUBJECT` */
export function readLink(fragment: string): Link {
  const [token, ...encoded] = fragment.replace(/^#/, '').split('/');
  const start = { token, job: null, tab: 'charts', subject: '', problem: '' } as const;
  const parts = decoded(encoded);
  if (parts === null) return { ...start, problem: 'This link is damaged, or was cut off.' };
  const [job = '', tab = '', subject = ''] = parts;
  if (job === '') return start;
  const known = tabs.find((each) => each === (tab || start.tab));
  if (known === undefined) return { ...start, job, problem: `There is no tab named ${tab}.` };
  return { ...start, job, tab: known, subject };
}

/** Null if a part has an invalid escape. */
function decoded(parts: readonly string[]): string[] | null {
  try {
    return parts.map(decodeURIComponent);
  } catch (error) {
    if (error instanceof URIError) return null;
    throw error;
  }
}

export function writeLink({ token, job, tab, subject }: Omit<Link, 'problem'>): string {
  if (job === null) return `#${token}`;
  const parts = [job, tab, ...(subject === '' ? [] : [subject])];
  return `#${token}/${parts.map(encodeURIComponent).join('/')}`;
}
