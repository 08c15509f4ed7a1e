import { type ComponentChild, h } from 'preact';
import { useCallback, useEffect, useMemo, useState } from 'preact/hooks';
import { Answers } from './answers.ts';
import { Api } from './api.ts';
import { Entrance } from './entrance.ts';
import { Header } from './header.ts';
import { JobSection } from './jobs.ts';
import { type Link, readLink, type Show, writeLink } from './link.ts';
import { NightPart } from './night.ts';
import { Nodes } from './nodes.ts';
import { Panel } from './panel.ts';
import { nothingSeen, poll, type Seen } from './polling.ts';

export function App(): ComponentChild {
  const [link, setLink] = useState<Link>(() => readLink(location.hash));
  const [seen, setSeen] = useState<Seen>(nothingSeen);
  const api = useMemo(() => new Api(link.token), [link.token]);
  useEffect(() => {
    const read = (): void => setLink(readLink(location.hash));
    window.addEventListener('hashchange', read);
    return () => window.removeEventListener('hashchange', read);
  }, []);
  useEffect(() => (link.token === '' ? undefined : poll(api, setSeen)), [api]);
  const show: Show = useCallback(
    (job, tab, tuple = '') => {
      const next = { token: link.token, job, tab, tuple };
      history.replaceState(null, '', writeLink(next));
      setLink(next);
    },
    [link.token],
  );
  const { view, problem, isRefused } = seen;
  const alarm = problem === '' ? (view?.alarm ?? '') : problem;
  useEffect(() => {
    document.title = alarm === '' ? 'RainStorm' : `${alarm} - RainStorm`;
  }, [alarm]);
  if (link.token === '' || isRefused) return h(Entrance, { isWrong: isRefused });
  if (view === null) return h('p', { class: 'alone' }, problem || 'Loading jobs…');
  const shown = view.jobs.find(({ job }) => job === link.job) ?? view.jobs.at(0);
  const follow = (tuple: string): void => {
    if (shown !== undefined) show(shown.job, 'way', tuple);
  };
  return h(
    'div',
    { class: problem === '' ? '' : 'old' },
    h('a', { class: 'skip', href: '#jobs', onClick: toJobs }, 'Skip to jobs'),
    h(Header, { api, view, problem, follow }),
    h(Answers, { answers: view.answers, show }),
    h(
      'main',
      {},
      h(
        'div',
        { id: 'jobs', tabIndex: -1 },
        view.jobsProblem === '' ? null : h('p', { class: 'none warn' }, view.jobsProblem),
        view.jobs.length === 0 && view.jobsProblem === '' ? h(NoJobs, {}) : null,
        view.jobs.map((card) => h(JobSection, { key: card.job, card, show })),
        view.more === 0 ? null : h('p', { class: 'none soft' }, `Older jobs: ${view.more}`),
        shown === undefined
          ? null
          : h(Panel, {
              api,
              card: shown,
              tab: link.tab,
              tuple: link.tuple,
              show,
              mayStop: view.mayStop,
            }),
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
