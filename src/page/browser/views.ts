/**
 * The Views tab of the web UI: a card for each table, view and output of a job's queries.
 *
 * It combines two requests. The figures that the running tasks report are cheap, and are polled.
 * The stored rows are expensive to read, so for a large running job the user has to ask for them.
 */
import { type ComponentChild, h } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { SMALL_STATE_ROWS } from '../small-state.ts';
import type { StepSamples, ViewCard } from '../view.ts';
import { useRepeated } from './repeated.ts';
import { Records, useSamples } from './samples.ts';
import type { TabProps } from './tab-props.ts';
import { ShareBar, shareText } from './time-share.ts';

const REFRESH_MS = 2000;
/** The figures of a job that is not running do not change. */
const RESTING_REFRESH_MS = 60_000;

/** Each view, output and table of the job's queries, with the figures that its tasks report. */
export function ViewsTab({ api, card }: TabProps): ComponentChild {
  const { value: views, problem } = useRepeated(
    () => api.post<ViewCard[]>('api/views', { job: card.job, stored: 'never' }),
    card.isLive ? REFRESH_MS : RESTING_REFRESH_MS,
  );
  const { value: samples } = useSamples({ api, card }, false);
  const rows = views?.reduce((sum, view) => sum + (view.rows ?? Number.POSITIVE_INFINITY), 0);
  // A job that is not running reports no figures, so only its committed state has any.
  const shouldPreload = rows !== undefined && (rows <= SMALL_STATE_ROWS || !card.isLive);
  const stored = useStored({ api, card }, shouldPreload);
  if (views === null) {
    return h('p', { class: 'none soft', role: 'status' }, problem || 'Loading the views…');
  }
  // The samples of a query are in the order of its outputs.
  const resultsOf = (view: ViewCard): StepSamples | undefined => {
    const outputs = views.filter(({ kind, step }) => kind === 'output' && step === view.step);
    const querySamples = samples?.filter(({ query }) => query === view.step);
    return querySamples?.[outputs.indexOf(view)];
  };
  return h(
    'div',
    { class: 'views' },
    h(
      'p',
      { class: 'none soft' },
      h('span', { role: 'status' }, stored.status),
      ' ',
      h(
        'button',
        { class: 'act', disabled: stored.isLoading, onClick: stored.load },
        stored.views.length === 0 ? 'Read stored rows' : 'Refresh',
      ),
    ),
    problem === '' ? null : h('p', { class: 'warn' }, problem),
    views.map((view, i) => {
      const committed = stored.views.at(i);
      const { operators } = committed?.name === view.name ? committed : view;
      return h(View, { key: i, view: { ...view, operators }, results: resultsOf(view) });
    }),
  );
}

interface Stored {
  readonly views: readonly ViewCard[];
  /** The text beside the button. */
  readonly status: string;
  readonly isLoading: boolean;
}

const UNREAD: Stored = {
  views: [],
  status:
    'Counts include superseded rows. Reading the exact state takes about as long as resuming the job.',
  isLoading: false,
};

/** The committed state. It is read on each `load`, and once automatically if `shouldPreload`. */
function useStored({ api, card }: TabProps, shouldPreload: boolean): Stored & { load(): void } {
  const [stored, setStored] = useState(UNREAD);
  const load = async (): Promise<void> => {
    setStored({ ...stored, status: 'Reading the stored state…', isLoading: true });
    try {
      const views = await api.post<ViewCard[]>('api/views', { job: card.job, stored: 'always' });
      const status = `Stored rows as committed at ${new Date().toLocaleTimeString()}.`;
      setStored({ views, status, isLoading: false });
    } catch (error) {
      setStored({ views: [], status: `${(error as Error).message}.`, isLoading: false });
    }
  };
  useEffect(() => {
    if (shouldPreload && stored === UNREAD) void load();
  }, [shouldPreload]);
  return { ...stored, load };
}

interface ViewProps {
  readonly view: ViewCard;
  readonly results: StepSamples | undefined;
}

function View({ view, results }: ViewProps): ComponentChild {
  const { name, kind, text, note, operators } = view;
  return h(
    'div',
    { class: 'sample', role: 'group', 'aria-label': `${kind} ${name}` },
    h('div', {}, h('h3', {}, name), h('span', { class: 'soft' }, kind), h(Figures, view)),
    h(
      'div',
      {},
      text === '' ? null : h('pre', { class: 'sql' }, text),
      note === '' ? null : h('p', { class: 'soft' }, note),
      operators.map((operator) => h(Operator, { ...operator, key: operator.name })),
      results && h('div', { class: 'operator' }, h('b', {}, 'Latest results'), h(Records, results)),
    ),
  );
}

function Figures({ timeShare, rows, note }: ViewCard): ComponentChild {
  // A note says why a view stores nothing. If it takes no time either, another view does its work.
  const runsElsewhere = timeShare === 0 && note !== '';
  if (timeShare === null || rows === null || runsElsewhere) return null;
  const percent = 100 * timeShare;
  const held = `${rows.toLocaleString('en')} ${rows === 1 ? 'row' : 'rows'} held`;
  return h(
    'div',
    { class: 'figures' },
    h('p', {}, `${shareText(percent)} of the time`),
    h(ShareBar, { percent }),
    note === '' ? h('p', {}, held) : null,
  );
}

function Operator({ name, rule, stores }: ViewCard['operators'][number]): ComponentChild {
  return h(
    'div',
    { class: 'operator' },
    h('p', {}, h('b', {}, name), ' ', h('span', { class: 'soft' }, rule)),
    stores.map(({ title, size, first }) =>
      h(
        'div',
        { class: 'store' },
        h('span', {}, title),
        h('span', {}, size),
        h(
          'div',
          { class: 'soft' },
          first.map((row) => h('pre', {}, row)),
        ),
      ),
    ),
  );
}
