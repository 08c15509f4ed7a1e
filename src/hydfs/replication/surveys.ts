/**
 * Requests the inventories of other stores, many points per request: when a node joins or leaves,
 * all points may need one at once.
 *
 * V1 One request per store is in flight; points requested meanwhile go in the next one.
 * V2 Each survey's session number is above any that a store has reported, so none is used twice.
 * V3 A store that does not respond, or responds and then accepts nothing, is retried with capped
 *    exponential backoff.
 */
import { between, isFault, reasonOf } from '../../core/index.ts';
import type { ReplicaContext } from './context.ts';
import { METHODS, type Refusal, type SurveyItem, surveyItemSchema } from './messages.ts';
import type { ReplicaLink } from './replica-link.ts';
import type { FileExtent } from './stored-files.ts';

export interface SurveyTaker {
  surveyed(link: ReplicaLink, session: number, files: readonly FileExtent[]): void;
  refused(link: ReplicaLink, refusal: Refusal): void;
}

/** The pending surveys of one store. */
interface Errand {
  links: Set<ReplicaLink>;
  running: boolean;
  failures: number;
}

interface Asked {
  readonly link: ReplicaLink;
  readonly files: FileExtent[];
}

export class Surveys {
  readonly #context: ReplicaContext;
  readonly #taker: SurveyTaker;
  readonly #errands = new Map<string, Errand>();
  #lastSession = 0;

  constructor(context: ReplicaContext, taker: SurveyTaker) {
    this.#context = context;
    this.#taker = taker;
  }

  /** Keeps future session numbers above `session` (V2). */
  used(session: number): void {
    this.#lastSession = Math.max(this.#lastSession, session);
  }

  want(link: ReplicaLink): void {
    const known = this.#errands.get(link.store);
    const errand = known ?? { links: new Set(), running: false, failures: 0 };
    if (known === undefined) this.#errands.set(link.store, errand);
    errand.links.add(link);
    if (errand.running) return;
    errand.running = true;
    void this.#run(link.store, errand);
  }

  /** Surveys a store, one request at a time (V1). Never rejects. */
  async #run(store: string, errand: Errand): Promise<void> {
    const { ended } = this.#context;
    // batches the other requests for this store made in the same tick
    await null;
    while (errand.links.size > 0 && !ended.aborted) {
      const troubles = Math.max(...[...errand.links].map((link) => link.troubles));
      const failures = Math.max(errand.failures, troubles);
      if (failures > 0) await this.#pause(failures);
      const links = [...errand.links].filter((link) => link.asking);
      errand.links = new Set();
      if (links.length === 0 || ended.aborted) continue;
      const session = ++this.#lastSession;
      const left = await this.#ask(store, session, links);
      for (const link of left) if (link.asking) errand.links.add(link);
      errand.failures = left.length > 0 ? errand.failures + 1 : 0;
    }
    errand.running = false;
  }

  #pause(failures: number): Promise<void> {
    const { clock, limits, random, ended } = this.#context;
    const most = Math.min(limits.retryMsMax, limits.retryMs * 2 ** Math.min(failures - 1, 20));
    return new Promise((resolve) => {
      const timer = clock.timer(between(random, Math.ceil(most / 2), most + 1), done);
      function done(): void {
        timer.cancel();
        ended.removeEventListener('abort', done);
        resolve();
      }
      ended.addEventListener('abort', done, { once: true });
    });
  }

  /** Sends one survey; returns the links that got no reply. */
  async #ask(
    store: string,
    session: number,
    links: readonly ReplicaLink[],
  ): Promise<readonly ReplicaLink[]> {
    const { peers, placement, log, store: primary } = this.#context;
    const asked = new Map<number, Asked>();
    for (const link of links) asked.set(link.owner.point, { link, files: [] });
    const points = links.map((link) => {
      const fill = link.counts ? null : link.fill;
      return [link.owner.point, link.owner.version, session, fill];
    });
    const request = {
      store,
      method: METHODS.survey,
      params: { primary, points },
      answer: surveyItemSchema,
    };
    try {
      for await (const { value } of peers.stream(request)) this.#take(value, session, asked);
    } catch (error) {
      const facts = { store, points: asked.size, reason: reasonOf(error) };
      log.info('a store did not report its files', facts);
      if (isFault(error, 'PEER_UNREACHABLE')) placement.refresh();
    }
    return [...asked.values()].map(({ link }) => link);
  }

  #take(item: SurveyItem, session: number, asked: Map<number, Asked>): void {
    if (item.kind === 'refused') {
      const refused = asked.get(item.point);
      asked.delete(item.point);
      if (refused !== undefined) this.#taker.refused(refused.link, item);
      return;
    }
    for (const [point, extents, last] of item.pages) {
      const found = asked.get(point);
      if (found === undefined) continue;
      for (const [name, createdAt, firstIndex, nextIndex] of extents) {
        found.files.push({ name, createdAt, firstIndex, nextIndex });
      }
      if (!last) continue;
      asked.delete(point);
      this.#taker.surveyed(found.link, session, found.files);
    }
  }
}
