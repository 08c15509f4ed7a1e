/** The calls to `SourceConnector.acknowledgements`, by which other systems learn what a job has delivered. */
import { present } from '../../core/index.ts';
import type { JobPlan, SourceSpec } from '../../job/index.ts';
import type { SourcePosition } from '../source.ts';
import { limited, named } from './check-connectors.ts';
import { boundReader, type ConnectorHost } from './endpoints.ts';

type Job = Pick<JobPlan, 'id' | 'spec'>;

/** The numbers of the sources that want to know their delivered position. */
export function acknowledgingSources(job: Job): number[] {
  return [...job.spec.sources.keys()].filter((index) => {
    const { isRemoved, isExhausted } = job.spec.sources[index];
    const bound = isRemoved || isExhausted ? null : boundReader(job, index);
    return bound?.side.acknowledgements?.areWanted(named(job, bound)) === true;
  });
}

/** Whether a new job with this source starts at the position that the last one has acknowledged. */
export function startsAtAcknowledged(job: Job, index: number): boolean {
  const bound = boundReader(job, index);
  return bound?.side.acknowledgements?.areStart(named(job, bound)) === true;
}

/** Whether a checked source starts there, and has no later record. */
export function hasOnlyAcknowledged(job: Job, index: number): boolean {
  const bound = boundReader(job, index);
  if (bound === null || !startsAtAcknowledged(job, index)) return false;
  const { checked } = present(job.spec.sources[index].connector, 'it has a connector');
  return bound.side.acknowledgements?.isAtEnd(checked) === true;
}

/** @param position the connector's own; null is the start of the job */
export function acknowledge(
  job: Job,
  index: number,
  { position, host }: { readonly position: SourcePosition | null; readonly host: ConnectorHost },
): Promise<void> {
  const bound = present(boundReader(job, index), 'only a connector acknowledges');
  return limited(bound, host, async (context) =>
    bound.side.acknowledgements?.send(context, position),
  );
}

interface EarlierRun {
  readonly job: Job;
  /** By source, what it has acknowledged. */
  readonly positions: Readonly<Record<number, SourcePosition | null>>;
}

/** Source number `index` of a checked job, as it continues after the `earlier` run; see `Acknowledgements.continued`. */
export async function continuedSource(
  job: Job,
  index: number,
  earlier: EarlierRun,
  host: ConnectorHost & { note(text: string): void },
): Promise<SourceSpec> {
  const source = job.spec.sources[index];
  const bound = boundReader(job, index);
  const { connector } = source;
  if (bound === null || connector === undefined || !startsAtAcknowledged(job, index)) return source;
  let { checked } = connector;
  for (const number of acknowledgingSources(earlier.job)) {
    const before = present(boundReader(earlier.job, number), 'only a connector acknowledges');
    if (before.side !== bound.side) continue;
    const run = {
      ...named(earlier.job, before),
      checked: before.endpoint.spec.connector?.checked,
      position: earlier.positions[number] ?? null,
    };
    checked = await limited(bound, host, async (context) =>
      bound.side.acknowledgements?.continued({ ...context, checked, note: host.note }, run),
    );
  }
  return { ...source, connector: { ...connector, checked } };
}
