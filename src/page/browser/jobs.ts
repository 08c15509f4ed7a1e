/** The section of one job on the web UI's main page: its status line and its diagram. */
import { type ComponentChild, h } from 'preact';
import { useState } from 'preact/hooks';
import type { FlowPart, JobCard, StepGraph } from '../view.ts';
import { FollowedViews } from './followed-views.ts';
import type { Show } from './link.ts';
import { Mirrors } from './mirrors.ts';
import { type Stage, Steps } from './steps.ts';
import { ViewGraph } from './view-graph.ts';

interface JobProps {
  readonly card: JobCard;
  readonly show: Show;
}

/**
 * A job and one drawing of it: its Python steps, or rows of sources, stages and sinks. A chain has
 * one row.
 */
export function JobSection({ card, show }: JobProps): ComponentChild {
  const { job, name, state, warning, says, flow, branches = [], steps, isLive } = card;
  const [showsStages, setShowsStages] = useState(false);
  const rows = flow.length === 0 ? [] : [flow, ...branches];
  const stages = rows.flat().filter((part) => part.kind === 'stage');
  return h(
    'section',
    { class: isLive ? 'job' : 'job ended' },
    h(
      'div',
      { class: 'line' },
      h('h2', {}, h('button', { onClick: () => show(job, 'charts') }, name)),
      h('span', { class: 'soft' }, state),
      h(
        'span',
        { class: 'says' },
        warning === '' ? null : h('b', { class: 'warn' }, warning, ' '),
        says,
      ),
      steps === undefined
        ? null
        : h(
            'button',
            { class: 'act drawing', onClick: () => setShowsStages(!showsStages) },
            showsStages ? 'Show steps' : 'Show stages',
          ),
    ),
    steps === undefined || showsStages
      ? rows.map((row, number) => h(Row, { key: number, row, card, show }))
      : drawingOf(steps, stages),
    card.followedViews && h(FollowedViews, { views: card.followedViews }),
    card.mirrors && h(Mirrors, { tables: card.mirrors }),
  );
}

function drawingOf(steps: StepGraph, stages: readonly Stage[]): ComponentChild {
  return steps.hasViews ? h(ViewGraph, { graph: steps, stages }) : h(Steps, { steps, stages });
}

function Row({
  row,
  card,
  show,
}: JobProps & { readonly row: readonly FlowPart[] }): ComponentChild {
  return h(
    'ol',
    { class: 'flow' },
    row.map((part, i) => h('li', { key: i, class: part.kind }, h(Part, { part, card, show }))),
  );
}

function Part({ part, card, show }: JobProps & { readonly part: FlowPart }): ComponentChild {
  if (part.kind === 'pipe') return h(Pipe, part);
  if (part.kind === 'link') return h('b', { title: 'Shown in another row' }, part.name);
  if (part.kind === 'end') return h(End, part);
  const { name, tasks, working, heldBack, says, cost, dead, isLimit } = part;
  const deadText = dead > 0 ? `${dead.toLocaleString('en')} failed` : '';
  return h(
    'button',
    {
      class: isLimit ? 'cell limit' : 'cell',
      onClick: () => show(card.job, dead > 0 ? 'letters' : 'tasks'),
    },
    h(
      'span',
      { class: 'row' },
      h(
        'span',
        { class: 'name' },
        h('b', { title: name }, name),
        h('span', { class: 'soft' }, ` ×${tasks}`),
      ),
      h('span', { class: 'warn' }, isLimit ? 'slowest' : ''),
    ),
    h(
      'span',
      { class: 'bar' },
      h('i', { class: 'w', style: { width: `${working}%` } }),
      h('i', { class: 'h', style: { width: `${heldBack}%` } }),
    ),
    h('span', { class: 'row facts' }, says, h('span', { class: 'warn' }, deadText)),
    card.isLive ? h('span', { class: 'row soft' }, cost || '\u00a0') : null,
  );
}

function Pipe({ rate, waiting, isFull }: Extract<FlowPart, { kind: 'pipe' }>): ComponentChild {
  return h(
    'div',
    { class: isFull ? 'inside full' : 'inside' },
    h('span', {}, rate || '\u00a0'),
    h('span', { class: 'tube' }, isFull ? h('i', {}) : null),
    waiting === '' ? null : h('span', { class: 'wait' }, waiting),
  );
}

function End({ name, lines, isBad }: Extract<FlowPart, { kind: 'end' }>): ComponentChild {
  return h(
    'div',
    { class: 'cell end' },
    h('b', { title: name }, name),
    lines.map((line, i) => {
      const isWarning = isBad && i === lines.length - 1;
      return h('span', { key: i, class: isWarning ? 'row warn' : 'row soft' }, line);
    }),
  );
}
