import { type ComponentChild, Fragment, h } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Proof, Tab } from '../view.ts';
import { ChartsTab } from './charts.ts';
import { LettersTab } from './letters.ts';
import type { Link, Show } from './link.ts';
import { LogTab } from './log.ts';
import { SamplesTab } from './samples.ts';
import { HowToStop, Stop } from './stop.ts';
import type { CommandProps, TabProps } from './tab-props.ts';
import { Table } from './table.ts';
import { ViewsTab } from './views.ts';
import { WayTab } from './way.ts';

interface PanelProps extends CommandProps {
  readonly link: Link;
  readonly show: Show;
  readonly mayStop: boolean;
}

/** The pixels of a chosen panel that must be on the screen. */
const PANEL_HEIGHT_MIN = 160;

const tabs: Readonly<Record<Tab, string>> = {
  charts: 'Charts',
  tasks: 'Tasks',
  views: 'Views',
  samples: 'Samples',
  letters: 'Dead letters',
  way: 'Trace',
  log: 'Log',
  proof: 'Verify',
};

/** One job in detail. */
export function Panel({ api, card, reach, link, show, mayStop }: PanelProps): ComponentChild {
  const { tab, subject } = link;
  const heading = useRef<HTMLDivElement>(null);
  // The panel is below all jobs, so a choice would otherwise change nothing on the screen.
  useEffect(() => {
    const top = heading.current?.getBoundingClientRect().top ?? 0;
    const isInSight = top >= 0 && top < innerHeight - PANEL_HEIGHT_MIN;
    if (link.job !== null && !isInSight) heading.current?.scrollIntoView();
  }, [link]);
  const names = (Object.entries(tabs) as [Tab, string][]).filter(
    ([id]) => id !== 'views' || card.hasViews,
  );
  const props = { key: card.job, api, card, reach };
  const follow = (id: string): void => show(card.job, 'way', id);
  const choose = (task: string): void => show(card.job, 'log', task);
  return h(
    'section',
    { id: 'panel', class: 'panel', tabIndex: -1, 'aria-label': `Details of ${card.name}` },
    h(
      'div',
      { class: 'tabs', ref: heading },
      h('h2', {}, card.name),
      names.map(([id, name]) => {
        const open = (): void => show(card.job, id);
        return h('button', { key: id, 'aria-pressed': id === tab, onClick: open }, name);
      }),
    ),
    tab === 'charts' ? h(ChartsTab, props) : null,
    tab === 'views' ? h(ViewsTab, props) : null,
    tab === 'samples' ? h(SamplesTab, props) : null,
    tab === 'tasks' ? h(TasksTab, { ...props, mayStop }) : null,
    tab === 'letters' ? h(LettersTab, { ...props, follow }) : null,
    tab === 'way' ? h(WayTab, { ...props, tuple: subject, follow }) : null,
    tab === 'log' ? h(LogTab, { ...props, chosen: subject, choose }) : null,
    tab === 'proof' ? h(ProofTab, props) : null,
  );
}

function TasksTab(props: CommandProps & { readonly mayStop: boolean }): ComponentChild {
  const { card, mayStop } = props;
  const columns = [
    { title: 'Task' },
    { title: 'Node' },
    { title: 'PID', isSpare: true },
    { title: 'State' },
    { title: 'Rate', isNumber: true },
    { title: 'Busy', isNumber: true },
    { title: 'Attempt', isNumber: true, isSpare: true },
    { title: 'Records in', isNumber: true, isSpare: true },
    { title: 'Failed', isNumber: true },
  ];
  const rows = card.tasks.map((task) => {
    const { name, node, pids, state, rate, works, starts, taken, dead } = task;
    return { key: name, cells: [name, node, pids, state, rate, works, starts, taken, dead] };
  });
  return h(
    Fragment,
    {},
    h(Table, { columns, rows, name: 'Tasks' }),
    card.serial.length > 0 ? h(SerialWork, props) : null,
    card.isLive ? h(mayStop ? Stop : HowToStop, props) : null,
  );
}

function SerialWork({ card }: TabProps): ComponentChild {
  const columns = [{ title: 'Runs in one task' }, { title: 'Reason' }];
  const rows = card.serial.map(({ name, reason }, i) => ({ key: `${i}`, cells: [name, reason] }));
  return h('div', { class: 'serial' }, h(Table, { columns, rows, name: 'Work in one task' }));
}

function ProofTab({ api, card }: TabProps): ComponentChild {
  const [proof, setProof] = useState<Proof | string | null>(null);
  const prove = async (): Promise<void> => {
    setProof('Verifying the job’s logs…');
    const proved = api.post<Proof>('api/verify', { job: card.job });
    setProof(await proved.catch((error: Error) => error.message));
  };
  const isProof = proof !== null && typeof proof !== 'string';
  return h(
    'div',
    { class: 'none' },
    h(
      'p',
      {},
      'Rereads all of the job’s logs to check that every record was processed exactly once. ',
    ),
    h('button', { class: 'act', onClick: prove }, 'Verify now'),
    h(
      'p',
      { role: 'status', class: isProof && !proof.isProved ? 'warn' : '' },
      isProof ? proof.summary : proof,
    ),
    isProof ? h(Checks, proof) : null,
  );
}

function Checks({ checks }: Proof): ComponentChild {
  const columns = [{ title: 'Check' }, { title: 'Result' }, { title: 'First violation' }];
  const rows = checks.map(({ claim, outcome, first }) => {
    return { key: claim, isBad: outcome === 'refuted', cells: [claim, outcome, first] };
  });
  return h(Table, { columns, rows, name: 'Checks' });
}
