import { type ComponentChild, h } from 'preact';
import { useCallback, useEffect, useMemo, useState } from 'preact/hooks';
import type { JobCard } from '../view.ts';
import { Answers } from './answers.ts';
import { Api } from './api.ts';
import { Entrance } from './entrance.ts';
import { Header } from './header.ts';
import { JobSection } from './jobs.ts';
import { type Link, readLink, type Show, writeLink } from './link.ts';
import { NightPart } from './night.ts';
import { Nodes } from './nodes.ts';
import { LinkedJob, OlderJobs } from './older.ts';
import { Panel } from './panel.ts';
import { nothingSeen, poll, type Seen } from './polling.ts';

export function App(): ComponentChild {
  const [link, show] = useLink();
  const [seen, setSeen] = useState<Seen>(nothingSeen);
  const api = useMemo(() => new Api(link.token, location.href), [link.token]);
  useEffect(() => (link.token === '' ? undefined : poll(api, setSeen)), [api]);
  const { view, problem, isRefused } = seen;
  const alarm = problem === '' ? (view?.alarm ?? '') : problem;
  useEffect(() => {
    document.title = alarm === '' ? 'RainStorm' : `${alarm} - RainStorm`;
  }, [alarm]);
  if (link.token === '' || isRefused) return h(Entrance, { isWrong: isRefused });
  if (view === null) return h('p', { class: 'alone' }, problem || 'Loading jobs…');
  const job = link.job ?? view.jobs.at(0)?.job ?? null;
  const shown = view.jobs.find((card) => card.job === job);
  const follow = (tuple: string): void => {
    if (job !== null) show(job, 'way', tuple);
  };
  const { mayStop, reach } = view;
  const panelOf = (card: JobCard): ComponentChild =>
    h(Panel, { api, card, link, show, mayStop, reach });
  return h(
    'div',
    { class: problem === '' ? '' : 'old' },
    h('a', { class: 'skip', href: '#jobs', onClick: toJobs }, 'Skip to jobs'),
    h(Header, { api, view, problem, job, follow }),
    h(Answers, { answers: view.answers, isOld: problem !== '', show }),
    h(
      'main',
      {},
      h(
        'div',
        { id: 'jobs', tabIndex: -1 },
        link.problem === '' ? null : h('p', { class: 'none warn', role: 'alert' }, link.problem),
        view.jobsProblem === '' ? null : h('p', { class: 'none warn' }, view.jobsProblem),
        view.jobs.length === 0 && view.jobsProblem === '' ? h(NoJobs, {}) : null,
        view.jobs.map((card) => h(JobSection, { key: card.job, card, show })),
        view.more === 0 ? null : h(OlderJobs, { api, show, count: view.more }),
        shown === undefined
          ? job !== null && h(LinkedJob, { key: job, api, job, show, panelOf })
          : panelOf(shown),
      ),
      h(
        'aside',
        {},
        view.nodes === null ? null : h(Nodes, { nodes: view.nodes }),
        h(NightPart, { api, jobs: view.jobs }),
      ),
    ),
  );
}

/** The link in the address bar, and a function that changes it. Each change is a step of the Back button. */
function useLink(): [Link, Show] {
  const [link, setLink] = useState<Link>(() => readLink(location.hash));
  useEffect(() => {
    const read = (): void => setLink(readLink(location.hash));
    window.addEventListener('hashchange', read);
    return () => window.removeEventListener('hashchange', read);
  }, []);
  const show: Show = useCallback(
    (job, tab, subject = '') => {
      const hash = writeLink({ token: link.token, job, tab, subject });
      if (hash !== location.hash) history.pushState(null, '', hash);
      setLink(readLink(hash));
    },
    [link.token],
  );
  return [link, show];
}

function toJobs(event: Event): void {
  event.preventDefault();
  document.getElementById('jobs')?.focus();
}

function NoJobs(): ComponentChild {
  return h(
    'p',
    { class: 'none soft' },
    'No jobs yet. Start one with ',
    h('code', {}, 'rainstorm run JOB.yaml'),
    '.',
  );
}
