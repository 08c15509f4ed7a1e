/**
 * Gives the sources and sinks of a stored job the addresses and credentials of its edited version.
 *
 * A source or sink has *moved* if only its access has changed (`connectors/endpoints/access.ts`). It
 * keeps its number, and so its position, its logs and its state. The rest of a command sees the moved
 * job in place of the stored one, so it can compare sources and sinks by their URLs.
 *
 * 1. A new address counts only if its server confirms the identity. Otherwise the URL is a *stranger*,
 *    which is like any other source or sink that the job does not have.
 * 2. Other options need no connection, so they can be edited while the server is down. But a wrong
 *    login would end a running job, so an update tries a new one if the server is up.
 * 3. A followed view moves together with all of its base tables. If that fails, nothing moves.
 * 4. A script may use a variable for anything, so a run may change one only together with a source or sink.
 */
import {
  addressOf,
  type EndpointRole,
  loginOf,
  type Recognition,
  subjectOf,
  withAccessOf,
} from '../../connectors/index.ts';
import { isFault } from '../../core/index.ts';
import {
  isQuery,
  isReadInTwoWays,
  type JobSpec,
  type SinkSpec,
  type SourceSpec,
  type StoredView,
  sinkSpecs,
  viewsOf,
  withSinks,
} from '../../job/index.ts';

type Endpoint = SourceSpec | SinkSpec;

export interface Moves {
  /** The stored job with the new access; null if none has changed. */
  readonly spec: JobSpec | null;
  /** For each stranger, a clause that says why it is not what the job had (1). */
  readonly strangers: readonly string[];
  readonly notes: readonly string[];
}

export const NO_MOVES: Moves = { spec: null, strangers: [], notes: [] };

/** Asks the server of `moved` whether it has the stored source or sink with this number. */
export type Recognize = (
  role: EndpointRole,
  index: number,
  moved: Endpoint,
) => Promise<Recognition<unknown>>;

export interface EditedEndpoints {
  readonly spec: JobSpec;
  /** By the path of a stored view, the view as the edited job names it. */
  readonly views: ReadonlyMap<string, StoredView>;
}

interface Asking {
  readonly recognize: Recognize;
  readonly triesLogins: boolean;
}

export async function findMoves(
  stored: JobSpec,
  edited: EditedEndpoints,
  recognize: Recognize,
  { triesLogins = false } = {},
): Promise<Moves> {
  const asking = { recognize, triesLogins };
  const sources = await moveAll('source', stored.sources, edited.spec.sources, asking);
  const sinks = await moveAll('sink', sinkSpecs(stored), sinkSpecs(edited.spec), asking);
  const strangers = [...sources.strangers, ...sinks.strangers];
  const spec = withViews(
    withSinks({ ...stored, sources: sources.endpoints }, sinks.endpoints),
    edited.views,
  );
  if (spec === null || !(sources.hasMoved || sinks.hasMoved)) return { ...NO_MOVES, strangers };
  return { spec, strangers, notes: [...new Set([...sources.notes, ...sinks.notes])] };
}

/**
 * A clause for each changed variable of a script that is not the start of a moved URL (4).
 * @param written the job as the user wrote it, before and now
 * @param stored the stored job, before and after its moves
 */
export function strangeVariables(
  [before, now]: readonly [JobSpec, JobSpec],
  stored: readonly [JobSpec, JobSpec],
): string[] {
  const [oldUrls, newUrls] = stored.map((spec) =>
    [...spec.sources, ...sinkSpecs(spec)].map(({ file }) => file),
  );
  const hasMoved = (from: string, to: string): boolean =>
    oldUrls.some((url, i) => isBelow(url, from) && isBelow(newUrls[i], to));
  const clauses: string[] = [];
  for (const [i, { run, env }] of now.stages.entries()) {
    for (const [name, value] of isQuery(run) ? [] : Object.entries(env)) {
      const old = before.stages.at(i)?.env[name] ?? value;
      if (old !== value && !hasMoved(old, value))
        clauses.push(
          `the variable ${name} is not the address of a source or sink, so only \`rainstorm update\` can change it`,
        );
    }
  }
  return clauses;
}

function isBelow(url: string, start: string): boolean {
  const [base] = start.split('?');
  return `${url}/`.startsWith(base.endsWith('/') ? base : `${base}/`);
}

interface Moved<Spec> {
  readonly endpoints: Spec[];
  readonly hasMoved: boolean;
  readonly strangers: string[];
  readonly notes: string[];
}

async function moveAll<Spec extends Endpoint>(
  role: EndpointRole,
  stored: readonly Spec[],
  edited: readonly Spec[],
  { recognize, triesLogins }: Asking,
): Promise<Moved<Spec>> {
  const endpoints = [...stored];
  const unpaired = new Set(edited);
  const paired = new Set<number>();
  const notes: string[] = [];
  const reasons = new Map<Spec, string>();
  // An unchanged URL comes first, because a job may read topics of one name in two clusters.
  for (const keyOf of [({ file }: Endpoint) => file, subjectOf]) {
    for (const [index, before] of stored.entries()) {
      if (paired.has(index) || isRemoved(before) || before.connector === undefined) continue;
      for (const now of [...unpaired].filter((each) => keyOf(each) === keyOf(before))) {
        const moved = withAccessOf(role, before, now);
        const hasOtherAddress = addressOf(moved) !== addressOf(before);
        const found = hasOtherAddress ? await recognize(role, index, moved) : null;
        if (found?.kind === 'other') {
          reasons.set(now, `${now.file} is not the job's ${role} ${before.file}: ${found.reason}`);
          continue;
        }
        if (triesLogins && !hasOtherAddress)
          await tryLogin(before, moved, (endpoint) => recognize(role, index, endpoint));
        endpoints[index] = found === null ? moved : withChecked(moved, found.checked);
        if (now.file !== before.file) notes.push(`${before.file} is now reached as ${now.file}`);
        paired.add(index);
        unpaired.delete(now);
        break;
      }
    }
  }
  const hasMoved = endpoints.some((endpoint, index) => endpoint !== stored[index]);
  const strangers = [...unpaired].flatMap((now) => reasons.get(now) ?? []);
  return { endpoints, hasMoved, strangers, notes };
}

/**
 * Throws if a new login does not work (2). Wrong TLS settings can look like an outage, so it counts as
 * one only if the old login fails too.
 */
async function tryLogin(
  before: Endpoint,
  moved: Endpoint,
  connect: (endpoint: Endpoint) => Promise<unknown>,
): Promise<void> {
  if (loginOf(moved) === loginOf(before)) return;
  try {
    await connect(moved);
  } catch (error) {
    if (!isFault(error, 'CONNECTOR_UNAVAILABLE')) throw error;
    const [old] = await Promise.allSettled([connect(before)]);
    if (old.status === 'fulfilled') throw error;
  }
}

function isRemoved(endpoint: Endpoint): boolean {
  return 'isRemoved' in endpoint || 'removed' in endpoint;
}

function withChecked<Spec extends Endpoint>(endpoint: Spec, checked: unknown): Spec {
  return { ...endpoint, connector: endpoint.connector && { ...endpoint.connector, checked } };
}

/** Null if the job would lack a base table of a view, or could not tell which source it is (3). */
function withViews(spec: JobSpec, moved: EditedEndpoints['views']): JobSpec | null {
  if (viewsOf(spec.queries).length === 0) return spec;
  const queries = spec.queries?.map((query) => {
    const views = query.views?.map((view) => moved.get(view.path) ?? view);
    return views === undefined ? query : { ...query, views };
  });
  const urls = spec.sources.map(({ file }) => file);
  const views = viewsOf(queries);
  const tableUrls = views.flatMap(({ tables }) => tables.map(({ path }) => path.split('?')[0]));
  if (!tableUrls.every((url) => urls.includes(url))) return null;
  if (moved.size > 0 && tableUrls.some((url) => isReadInTwoWays(views, url))) return null;
  const sinks = sinkSpecs(spec).map((sink) => {
    const view = moved.get(sink.view ?? '')?.path;
    return view === undefined ? sink : { ...sink, view };
  });
  return withSinks({ ...spec, queries }, sinks);
}
