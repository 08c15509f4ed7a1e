/**
 * `up`: brings a cluster to the hosts, whatever state they are in.
 *
 *   U1  Hosts are worked on side by side, ten at a time; one that fails is left out with its reason and
 *       the others go on.
 *   U2  Everything may be done twice. What is there is left alone: a program with the right SHA-256, a
 *       node that runs. So the same command again repairs what was interrupted.
 *   U3  Every node is given all other hosts to join, so they may start in any order. One begins a cluster
 *       only if no host has a node or data, and the unreachable ones cannot be a majority. The others are
 *       started once that one answers, so that none ever waits for a node that did not come.
 *   U4  Outdated nodes are replaced one at a time (`rolling-upgrade.ts`).
 */
import { type Fault, fault, isFault, sleep } from '../core/index.ts';
import { selfOf, troubles, type View } from './health.ts';
import type { Host } from './host.ts';
import { inParallel } from './in-parallel.ts';
import { type ClusterKeyFile, chooseKey, type KeyChoice } from './key-choice.ts';
import type { Program } from './program.ts';
import type { Progress } from './progress.ts';
import { RemoteHost } from './remote-host.ts';
import { rollingUpgrade } from './rolling-upgrade.ts';
import type { SessionOptions } from './ssh-session.ts';
import { UpWork } from './up-work.ts';

const HOSTS_AT_ONCE = 10;
const HEALTHY_MS = 60_000;
const POLL_MS = 250;
/** Problems in the message; there may be many. */
const TROUBLES_SHOWN = 4;
const NO_VARIABLES = "lacks the other hosts' variables (pass --env-file and --restart)";

export interface UpRequest {
  readonly hosts: readonly Host[];
  readonly program: Program;
  readonly key: KeyChoice;
  /** replace nodes that run another version, with old variables or outside their service */
  readonly restart: boolean;
  /** bring the program only to hosts where no node runs */
  readonly onlyMissing: boolean;
  readonly voters: number;
  /** the nodes' `--dead-after`; without it, hosts keep the value that they have */
  readonly deadAfterMs?: number | undefined;
  /** install the nodes as systemd services */
  readonly service?: boolean;
  /** the nodes' variables, from `environmentScript`; without it, hosts keep those that they have */
  readonly environment?: string | undefined;
  readonly session: SessionOptions;
  readonly healthyMs?: number;
  readonly onProgress: (progress: Progress) => void;
}

export interface UpRow {
  readonly host: string;
  readonly address: string | null;
  /** id of its node */
  readonly id: string | null;
  readonly state: 'healthy' | 'incomplete' | 'failed';
  /** of the node that runs */
  readonly version: string | null;
  readonly action: string;
  readonly ms: number;
  readonly failure: Fault | null;
}

export interface UpResult {
  readonly rows: readonly UpRow[];
  /** the key that its nodes have */
  readonly key: ClusterKeyFile;
  /** why the nodes that run are not a whole cluster; null when they are */
  readonly problem: Fault | null;
}

/** One host on its way. */
interface Place {
  readonly work: UpWork;
  readonly startedAt: number;
  endedAt: number;
  failure: Fault | null;
  id: string | null;
}

/**
 * Brings the program to each host, starts its node, and waits until they are one cluster.
 * @throws KEY_FILE_*, PROVISION_INTERRUPTED; what goes wrong with one host is in its row
 */
export async function ensureUp(request: UpRequest): Promise<UpResult> {
  return new Up(request).run();
}

class Up {
  readonly #request: UpRequest;
  readonly #places: readonly Place[];
  #problem: Fault | null = null;

  constructor(request: UpRequest) {
    this.#request = request;
    const now = request.session.clock.now();
    this.#places = request.hosts.map((host) => ({
      work: new UpWork(new RemoteHost(host, request.session), request),
      startedAt: now,
      endedAt: now,
      failure: null,
      id: null,
    }));
  }

  async run(): Promise<UpResult> {
    const key = await chooseKey(this.#request.key);
    try {
      await this.#each((work) => work.look());
      await this.#each((work) => work.deploy(key));
      const addresses = this.#places.map(({ work }) => work.address);
      await this.#each((work) => work.placeSeeds(addresses));
      await this.#startNodes();
    } finally {
      for (const { work } of this.#places) work.far.close();
    }
    if (this.#request.session.signal.aborted) throw this.#interrupted();
    return {
      rows: this.#places.map((place) => this.#row(place)),
      key,
      problem: this.#problem,
    };
  }

  get #good(): Place[] {
    return this.#places.filter(({ failure }) => failure === null);
  }

  #interrupted(): Fault {
    return fault('PROVISION_INTERRUPTED', {
      host: this.#places.map(({ work }) => work.name).join(', '),
    });
  }

  async #each(step: (work: UpWork) => Promise<void>): Promise<void> {
    await inParallel(this.#good, HOSTS_AT_ONCE, (place) => this.#trying(place, step));
  }

  /** Does `step` for one host; its failure is the host's. */
  async #trying<T>(place: Place, step: (work: UpWork) => Promise<T>): Promise<T | null> {
    const { clock } = this.#request.session;
    try {
      return await step(place.work);
    } catch (error) {
      if (!isFault(error)) throw error;
      place.failure = error;
      const host = place.work.name;
      this.#request.onProgress({ host, step: error.message, failure: error, final: true });
      return null;
    } finally {
      place.endedAt = clock.now();
    }
  }

  async #startNodes(): Promise<void> {
    if (await this.#findsNoCluster()) {
      const unseen = this.#places.filter(({ work }) => work.address === null);
      if (unseen.length > this.#places.length / 2 && this.#good.length > 0) {
        const hosts = unseen.map(({ work }) => work.name).join(', ');
        this.#problem = fault('HOSTS_UNCHECKED', { hosts });
        return;
      }
      await this.#begin();
    }
    await this.#each((work) => work.start());
    for (const { work } of this.#good) work.say('joining');
    await this.#untilWhole();
    await this.#upgrade();
  }

  /** Whether none of the hosts that have answered has a node or data (U3). */
  async #findsNoCluster(): Promise<boolean> {
    if (this.#places.some(({ work }) => work.isRunning)) return false;
    for (const place of this.#places.filter(({ work }) => work.hasLog)) {
      if (place.failure !== null) return false;
      if (!(await this.#trying(place, (work) => work.isLogBlank()))) return false;
    }
    return true;
  }

  /** Begins a cluster on the first host that can. */
  async #begin(): Promise<void> {
    for (const place of this.#good) {
      await this.#trying(place, (work) => work.begin());
      if (place.failure === null || this.#request.session.signal.aborted) return;
    }
  }

  /** Waits until all that run list each other and know a leader. */
  async #untilWhole(): Promise<void> {
    const { session, healthyMs = HEALTHY_MS } = this.#request;
    const deadline = session.clock.now() + healthyMs;
    for (;;) {
      const views = await this.#views();
      const missing = troubles(views);
      if (missing.length === 0 || session.signal.aborted) break;
      if (session.clock.now() >= deadline) {
        this.#problem = fault('CLUSTER_INCOMPLETE', {
          seconds: Math.round(healthyMs / 1000),
          problems: missing.slice(0, TROUBLES_SHOWN).join(', '),
        });
        break;
      }
      await sleep(session.clock, POLL_MS, session.signal);
    }
  }

  async #views(): Promise<View[]> {
    const places = this.#good;
    const views = await inParallel(places, HOSTS_AT_ONCE, async (place) => {
      const view = await this.#trying(place, (work) => work.view());
      if (view !== null) place.id = selfOf(view)?.id ?? null;
      return view;
    });
    return views.filter((view) => view !== null);
  }

  async #upgrade(): Promise<void> {
    const { voters, session } = this.#request;
    const nodes = this.#good
      .filter(({ work }) => work.wantsRestart)
      .map((place) => ({
        name: place.work.name,
        address: place.work.address,
        say: (step: string) => {
          if (place.failure === null) place.work.say(step);
        },
        status: () => this.#trying(place, (work) => work.status()),
        restart: () => this.#restart(place),
      }));
    const problem = (): string | null => {
      const failed = this.#places.find(({ failure }) => failure !== null);
      if (failed !== undefined) return `the host ${failed.work.name} failed`;
      if (this.#problem === null) return null;
      const { seconds, problems } = this.#problem.parameters;
      return `the cluster was incomplete after ${seconds} s (${problems})`;
    };
    const { clock, signal } = session;
    const stopped = await rollingUpgrade({ nodes, voters, problem, clock, signal });
    this.#problem = stopped ?? this.#problem;
  }

  async #restart(place: Place): Promise<void> {
    await this.#trying(place, (work) => work.restart());
    if (place.failure !== null) return;
    place.work.say('joining');
    await this.#untilWhole();
  }

  #row({ work, failure, startedAt, endedAt, id }: Place): UpRow {
    const state = failure !== null ? 'failed' : this.#problem === null ? 'healthy' : 'incomplete';
    const { name, address, version } = work;
    const usesVariables = this.#places.some((place) => place.work.hasVariables);
    const lacksVariables = failure === null && usesVariables && !work.hasVariables;
    const action = lacksVariables ? `${work.action}, ${NO_VARIABLES}` : work.action;
    if (failure === null) this.#request.onProgress({ host: name, step: state, final: true });
    return {
      host: name,
      address,
      id,
      state,
      version,
      action,
      ms: Math.round(endedAt - startedAt),
      failure,
    };
  }
}
