/**
 * Gathers and caches the two things that the web UI polls: the "view" of the current state, and the
 * "night", which is the history of the last twelve hours. However many browsers are open, the node
 * is asked for a view at most once a second. `place` is the data directory or cluster to ask.
 */

import type { ClusterService, PointsRow, Service } from '../api/index.ts';
import { type Clock, type Fault, fault, sleep, withTimeout } from '../core/index.ts';
import { alarmOf, answersOf, jobsProblemOf } from './answers.ts';
import type { ClusterFacts, Facts, JobsFacts } from './facts.ts';
import { jobCard, stateText } from './job-card.ts';
import { JobCosts } from './job-costs.ts';
import { type JobsNight, nightOf } from './night.ts';
import { nodeRows } from './node-rows.ts';
import type { Answering, Place } from './places.ts';
import { olderJobs, ShownJobs } from './shown-jobs.ts';
import type { JobCard, Night, OlderJob, PageView } from './view.ts';
import { ViewPart } from './view-part.ts';

const VIEW_CACHE_MS = 1000;
/** An open page polls more often than this, so after a longer silence none is open. */
const POLL_GAP_MS_MAX = 3000;
/** The history is expensive to read and changes little. */
const NIGHT_CACHE_MS = 15_000;
const NIGHT_LIMIT_MS = 5000;
/** The placement of replicas is a large answer and seldom changes. */
const POINTS_CACHE_MS = 5000;
/** How long a request waits for a cluster's jobs; less than the browser's limit for a response. */
const JOBS_LIMIT_MS = 1500;
/** Every node knows the members. If one does not list them within this time, the next one is asked. */
const NODE_LIMIT_MS = 2500;
/** Older job status answers no question. The leader gives a silent task as long. */
const JOBS_OLD_MS = 3000;

export interface ViewerOptions {
  readonly place: Place;
  readonly clock: Clock;
  readonly mayStop: boolean;
  /** See `PageView`. */
  readonly reach: () => string;
}

export class Viewer {
  readonly costs: JobCosts;
  readonly #options: ViewerOptions;
  /** Time of the last request. */
  #requestedAt = Number.NEGATIVE_INFINITY;
  /** Set by `finish`; resolves when a page has fetched the final view. */
  #finalFetch: PromiseWithResolvers<void> | null = null;
  #cachedView: { readonly at: number; readonly view: Promise<PageView> } | null = null;
  /** What the last view was made of. */
  #facts: Facts | null = null;
  /** The revision of the place before those facts were gathered. */
  #revision: number | null = null;
  #night: { readonly at: number; readonly states: string; readonly night: Promise<Night> } | null =
    null;
  readonly #jobs: ShownJobs;
  readonly #jobsPart: ViewPart<JobsFacts>;
  readonly #jobsNight: ViewPart<JobsNight>;
  #points: { readonly at: number; readonly row: PointsRow } | null = null;
  #goneSince = new Map<string, number>();

  constructor(options: ViewerOptions) {
    const { clock } = options;
    this.#options = options;
    this.costs = new JobCosts(options);
    this.#jobs = new ShownJobs(clock);
    this.#jobsPart = new ViewPart({ clock, limitMs: JOBS_LIMIT_MS });
    this.#jobsNight = new ViewPart({ clock, limitMs: NIGHT_LIMIT_MS });
  }

  /** Resolves when open pages have shown how the run ended, or are closed. */
  async finish(): Promise<void> {
    const { clock } = this.#options;
    if (clock.now() - this.#requestedAt > POLL_GAP_MS_MAX) return;
    this.#cachedView = null;
    this.#finalFetch = Promise.withResolvers();
    const late = new AbortController();
    await Promise.race([this.#finalFetch.promise, sleep(clock, POLL_GAP_MS_MAX, late.signal)]);
    late.abort();
  }

  async view(): Promise<PageView> {
    this.#requestedAt = this.#options.clock.now();
    const isLast = this.#finalFetch !== null;
    const view = await this.#recentView();
    if (isLast) this.#finalFetch?.resolve();
    return isLast ? { ...view, isLast } : view;
  }

  /** The card of any job, by its name or id. @throws JOB_UNKNOWN */
  card(job: string): Promise<JobCard> {
    const { place, clock } = this.#options;
    return place.ask(async ({ service, cluster }) => {
      const facts = await this.#jobs.factsOf(service, await service.job(job), cluster !== null);
      return jobCard(facts, clock.wall());
    });
  }

  async older(): Promise<OlderJob[]> {
    const { place, clock } = this.#options;
    const views = olderJobs(await place.ask(({ service }) => service.jobs()));
    const at = clock.wall();
    return views.map((view) => ({ job: view.job, name: view.name, state: stateText(view, at) }));
  }

  /** The history. A job that changes its state invalidates the cached one. */
  night(): Promise<Night> {
    const { place, clock } = this.#options;
    const now = clock.now();
    const states = this.#facts?.jobs.map(({ view }) => `${view.job} ${view.state}`).join() ?? '';
    if (this.#night?.states === states && now - this.#night.at < NIGHT_CACHE_MS)
      return this.#night.night;
    const night = place.ask((node) =>
      nightOf(node, clock.wall(), async (ask) => {
        if (node.cluster === null) return ask();
        return (await this.#jobsNight.get(ask))?.value ?? null;
      }),
    );
    const entry = { at: now, states, night };
    this.#night = entry;
    night.catch(() => {
      if (this.#night === entry) this.#night = null; // do not cache a failure
    });
    return night;
  }

  #recentView(): Promise<PageView> {
    const now = this.#options.clock.now();
    if (this.#cachedView !== null && now - this.#cachedView.at < VIEW_CACHE_MS)
      return this.#cachedView.view;
    const view = this.#makeView();
    const entry = { at: now, view };
    this.#cachedView = entry;
    view.catch(() => {
      if (this.#cachedView === entry) this.#cachedView = null; // do not cache a failure
    });
    return view;
  }

  async #makeView(): Promise<PageView> {
    const { place, clock } = this.#options;
    const revision = await place.revision();
    const isKnown = revision !== null && revision === this.#revision;
    const facts = (isKnown && this.#facts) || (await place.ask((node) => this.#gatherFacts(node)));
    this.#facts = facts;
    this.#revision = revision;
    return viewOf({ ...facts, jobs: this.costs.addedTo(facts.jobs), at: clock.wall() });
  }

  async #gatherFacts({ service, cluster, name }: Answering): Promise<Facts> {
    const { place, clock, mayStop, reach } = this.#options;
    const at = clock.wall();
    const shared = { at, from: name, mayStop, reach: reach(), diskFree: await place.diskFree() };
    if (cluster === null) {
      const reply = await this.#jobs.ask(service, false);
      return { ...shared, ...reply, jobsMissing: null, cluster: null };
    }
    const reason = `no response within ${NODE_LIMIT_MS} ms`;
    const late = (): Fault => fault('PEER_UNREACHABLE', { address: name, reason });
    const [reply, about] = await Promise.all([
      this.#jobsOf(service),
      withTimeout(this.#clusterFacts(cluster, at), { clock, ms: NODE_LIMIT_MS, late }),
    ]);
    return { ...shared, ...reply, cluster: about };
  }

  /** Only the leader lists jobs, and there may be none. */
  async #jobsOf(service: Service): Promise<JobsFacts & Pick<Facts, 'jobsMissing'>> {
    const reply = await this.#jobsPart.get(() => this.#jobs.ask(service, true));
    const { problem: reason } = this.#jobsPart;
    if (reply === null)
      return { jobs: [], more: 0, unshown: [], jobsMissing: { lastAt: null, reason } };
    const isOld = this.#options.clock.wall() - reply.at > JOBS_OLD_MS;
    return { ...reply.value, jobsMissing: isOld ? { lastAt: reply.at, reason } : null };
  }

  async #clusterFacts(cluster: ClusterService, at: number): Promise<ClusterFacts> {
    const now = this.#options.clock.now();
    if (this.#points === null || now - this.#points.at >= POINTS_CACHE_MS) {
      this.#points = { at: now, row: await cluster.points() };
    }
    const [members, control] = await Promise.all([cluster.members(), cluster.control()]);
    const gone = members.filter(({ status }) => status === 'dead' || status === 'left');
    this.#goneSince = new Map(
      gone.map(({ id, goneMs = 0 }) => [id, this.#goneSince.get(id) ?? at - goneMs]),
    );
    return { members, control, points: this.#points.row, goneSince: this.#goneSince };
  }
}

export function viewOf(facts: Facts): PageView {
  const { at, from, more, mayStop, reach, cluster, jobs, jobsMissing } = facts;
  const answers = answersOf(facts);
  return {
    at,
    from,
    alarm: alarmOf(answers),
    answers,
    jobs: jobs.map((job) => jobCard(job, jobsMissing?.lastAt ?? at)),
    more,
    jobsProblem: jobsProblemOf(facts),
    nodes: cluster === null ? null : nodeRows(cluster, at),
    isLast: false,
    mayStop,
    reach,
  };
}
