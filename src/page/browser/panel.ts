import { type ComponentChild, Fragment, h } from 'preact';
import { useState } from 'preact/hooks';
import type { Proof, Tab } from '../view.ts';
import { ChartsTab } from './charts.ts';
import { LettersTab } from './letters.ts';
import type { Show } from './link.ts';
import { LogTab } from './log.ts';
import { SamplesTab } from './samples.ts';
import type { TabProps } from './tab-props.ts';
import { Table } from './table.ts';
import { ViewsTab } from './views.ts';
import { WayTab } from './way.ts';

interface PanelProps extends TabProps {
  readonly tab: Tab;
  readonly tuple: string;
  readonly show: Show;
  readonly mayStop: boolean;
}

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
export function Panel({ api, card, tab, tuple, show, mayStop }: PanelProps): ComponentChild {
  const names = (Object.entries(tabs) as [Tab, string][]).filter(
    ([id]) => id !== 'views' || card.hasViews,
  );
  const props = { key: card.job, api, card };
  const follow = (id: string): void => show(card.job, 'way', id);
  return h(
    'section',
    { id: 'panel', class: 'panel', tabIndex: -1, 'aria-label': `Details of ${card.name}` },
    h(
      'div',
      { class: 'tabs' },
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
    tab === 'way' ? h(WayTab, { ...props, tuple, follow }) : null,
    tab === 'log' ? h(LogTab, props) : null,
    tab === 'proof' ? h(ProofTab, props) : null,
  );
}

function TasksTab({
  api,
  card,
  mayStop,
}: TabProps & { readonly mayStop: boolean }): ComponentChild {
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
    card.serial.length > 0 ? h(SerialWork, { api, card }) : null,
    card.isLive ? h(mayStop ? Stop : HowToStop, { api, card }) : null,
  );
}

function SerialWork({ card }: TabProps): ComponentChild {
  const columns = [{ title: 'Runs in one task' }, { title: 'Reason' }];
  const rows = card.serial.map(({ name, reason }, i) => ({ key: `${i}`, cells: [name, reason] }));
  return h('div', { class: 'serial' }, h(Table, { columns, rows, name: 'Work in one task' }));
}

function HowToStop({ card }: TabProps): ComponentChild {
  const command = `rainstorm stop ${card.job.slice(0, 8)}`;
  return h('p', { class: 'none soft' }, 'To stop this job, run ', h('code', {}, command));
}

/** The name is typed, so that the right job ends. */
function Stop({ api, card }: TabProps): ComponentChild {
  const [name, setName] = useState('');
  const [says, setSays] = useState('');
  const stop = async (event: Event): Promise<void> => {
    event.preventDefault();
    const stopped = api.post<{ state: string }>('/api/stop', { job: card.job, name });
    setSays(
      await stopped.then(
        ({ state }) => `The job is ${state}.`,
        (error: Error) => error.message,
      ),
    );
  };
  return h(
    'form',
    { class: 'stop', onSubmit: stop },
    h(
      'label',
      {},
      'To stop this job, type its name: ',
      h('input', {
        value: name,
        onInput: (event: Event) => setName((event.target as HTMLInputElement).value),
      }),
    ),
    h('button', { class: 'act', disabled: name !== card.name }, 'Stop job'),
    h('span', { role: 'status' }, says),
  );
}

function ProofTab({ api, card }: TabProps): ComponentChild {
  const [proof, setProof] = useState<Proof | string | null>(null);
  const prove = async (): Promise<void> => {
    setProof('Verifying the job’s logs…');
    const proved = api.post<Proof>('/api/verify', { job: card.job });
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
