/** The ended jobs that the main page leaves out. */
import { type ComponentChild, Fragment, h } from 'preact';
import { useState } from 'preact/hooks';
import type { JobCard, OlderJob } from '../view.ts';
import type { Api } from './api.ts';
import { JobSection } from './jobs.ts';
import type { Show } from './link.ts';
import { useRepeated } from './repeated.ts';

const REFRESH_MS = 10_000;

interface OlderProps {
  readonly api: Api;
  readonly show: Show;
}

/** A list that is read only while it is open. */
export function OlderJobs({
  api,
  show,
  count,
}: OlderProps & { readonly count: number }): ComponentChild {
  const [isOpen, setIsOpen] = useState(false);
  const read = (): Promise<OlderJob[]> => api.get('api/older');
  const { value, problem } = useRepeated(read, isOpen ? REFRESH_MS : null, `${count}`);
  const items = value?.map(({ job, name, state }) =>
    h(
      'li',
      { key: job },
      h('button', { class: 'act', onClick: () => show(job, 'tasks') }, name),
      h('span', { class: 'soft' }, ` ${job.slice(0, 8)}, ${state}`),
    ),
  );
  const toggle = (event: Event): void => setIsOpen((event.target as HTMLDetailsElement).open);
  return h(
    'details',
    { class: 'none older', onToggle: toggle },
    h('summary', { class: 'soft' }, `Older jobs: ${count}`),
    problem === '' ? h('ul', {}, items) : h('p', { class: 'warn' }, problem),
  );
}

interface LinkedProps extends OlderProps {
  /** Its id or name. */
  readonly job: string;
  readonly panelOf: (card: JobCard) => ComponentChild;
}

/** The job that a link names, if the view does not have it. */
export function LinkedJob({ api, job, show, panelOf }: LinkedProps): ComponentChild {
  const { value: card, problem } = useRepeated(
    () => api.get<JobCard>('api/job', { job }),
    REFRESH_MS,
  );
  if (card !== null) return h(Fragment, {}, h(JobSection, { card, show }), panelOf(card));
  if (problem === '') return h('p', { class: 'none soft' }, 'Loading the job…');
  return h('p', { class: 'none warn', role: 'alert' }, `Cannot open this link: ${problem}`);
}
