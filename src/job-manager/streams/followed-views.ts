/**
 * Has the queries of a Python file read the base tables of each view that they follow (`graph/followed_views.py`).
 *
 * A new job asks the database which of its sources are views. An existing one keeps the definitions that it has stored,
 * so it resumes while the database is down, and its source finds out whether they still hold.
 */
import { type ConnectorHost, findViews, tagConnectors } from '../../connectors/index.ts';
import type { Clock } from '../../core/index.ts';
import { type JobSpec, type StoredView, viewsOf } from '../../job/index.ts';
import {
  describeWithViews,
  type OperatorCommand,
  type StreamDescription,
} from '../../operator/index.ts';
import { unsupported } from './connect-streams.ts';
import { declaredSource, pathOf } from './declared-files.ts';

/** Where the definitions of views come from. */
export type ViewOrigin =
  | { readonly kind: 'database'; readonly id: string; readonly host: ConnectorHost }
  | { readonly kind: 'job'; readonly spec: JobSpec };

interface Describing {
  readonly written: JobSpec;
  readonly command: OperatorCommand;
  readonly clock: Clock;
  readonly origin: ViewOrigin;
}

/** @throws GRAPH_UNSUPPORTED, and what the check of a source throws */
export async function withFollowedViews<Stream extends StreamDescription>(
  stream: Stream,
  { written, command, clock, origin }: Describing,
): Promise<Stream & { readonly views?: readonly StoredView[] }> {
  const views = await viewsAmongSources(stream, written, origin);
  if (views.length === 0) return stream;
  const { error, ...described } = await describeWithViews(command, clock, views);
  if (error !== undefined) throw unsupported(written, error);
  const { clocks: _, fused: __, ...unchanged } = stream;
  return { ...(unchanged as Stream), ...described, views };
}

async function viewsAmongSources(
  { sources }: StreamDescription,
  written: JobSpec,
  origin: ViewOrigin,
): Promise<StoredView[]> {
  // A source that `--source` has given another path is read as a table.
  const candidates = sources.filter(
    (source) => source.mayBeView && pathOf(written, source) === source.path,
  );
  const paths = candidates.flatMap(({ path }) => path ?? []);
  if (paths.length === 0) return [];
  if (origin.kind === 'job')
    return viewsOf(origin.spec.queries).filter(({ path }) => paths.includes(path));
  const declared = candidates.map((source, i) => declaredSource('', source, paths[i]));
  const spec = tagConnectors({ ...written, sources: declared });
  return viewsOf([{ views: await findViews({ id: origin.id, spec }, paths, origin.host) }]);
}
