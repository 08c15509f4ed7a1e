/**
 * Replication for one store: every ring point that it holds, as primary or backup.
 *
 * The files themselves are `StoredFiles`. Placement is decided in the control log and read through
 * `ReplicaPlacement`. Only the order of entries is decided here.
 */
import * as z from 'zod';
import { RING_POINTS, ringPointOf } from '../../control/index.ts';
import {
  fault,
  type Logger,
  present,
  type RequestLog,
  reasonOf,
  silentRequests,
} from '../../core/index.ts';
import type { RpcMethods } from '../../transport/index.ts';
import { Backup } from './backup.ts';
import { CaughtUp } from './caught-up.ts';
import type { OccupiedPoints, ReplicaContext } from './context.ts';
import { FirstUse } from './first-use.ts';
import { FileGate } from './gate.ts';
import { isIn } from './held-points.ts';
import { type DamagedParams, METHODS } from './messages.ts';
import { replicaMethods } from './methods.ts';
import { defaultReplicaLimits, type ReplicasOptions } from './options.ts';
import { Peers } from './peers.ts';
import type { PointHost } from './point-host.ts';
import type { PrimaryFile } from './primary-file.ts';
import type { PrimaryFiles } from './primary-files.ts';
import { PrimaryPoint } from './primary-point.ts';
import { Rate } from './rate.ts';
import { ReplicaRepair } from './replica-repair.ts';
import { scrub } from './scrub.ts';
import { Semaphore } from './semaphore.ts';
import { ServedFiles } from './served-files.ts';
import type { StoredFile, StoredFiles } from './stored-files.ts';
import { Surveys } from './surveys.ts';

/** The total for all fills and background comparisons. */
export const REPAIR_BYTES_PER_SECOND = 64 * 1024 * 1024;
/** Files read from disk at a time, for required replicas and for stores being filled. */
const PUSHES_MAX = 16;
const FILLS_MAX = 16;
/** Points given up are deleted one at a time: restoring missing copies has priority. */
const LEAVES_MAX = 1;
/** The minimum interval between reports of one failure: requests hit it until the keeper acts. */
const UNFIT_AGAIN_MS = 1_000;
/** Failures tracked for that rate limit. */
const TROUBLES_MAX = 4_096;

export class Replicas {
  readonly #context: ReplicaContext;
  readonly #points = new Map<number, PrimaryPoint>();
  readonly #backup: Backup;
  readonly #surveys: Surveys;
  readonly #repair: ReplicaRepair;
  readonly #served: ServedFiles;
  readonly #ended = new AbortController();
  readonly #leaves = new Semaphore(LEAVES_MAX);
  readonly #reported = new Map<string, number>();
  readonly #requests: RequestLog;
  readonly #forget: () => void;
  /** False until the placement includes every decision made before this store started. */
  #known: boolean;

  constructor(options: ReplicasOptions) {
    const { files, store, placement, clock, random } = options;
    this.#requests = options.requests ?? silentRequests;
    const limits = { ...defaultReplicaLimits, ...options.limits };
    const ended = this.#ended.signal;
    const log = options.log.child({ store });
    const bytesPerSecond = options.repairBytesPerSecond ?? REPAIR_BYTES_PER_SECOND;
    const connect = options.connect.bind(options);
    this.#context = {
      files,
      store,
      placement,
      clock,
      random,
      log,
      limits,
      peers: new Peers({ placement, connect, clock, limits, ended }),
      firstUse: new FirstUse({ placement, clock, copiesMs: limits.readyMs }),
      repairs: new Rate(clock, bytesPerSecond, Math.max(limits.batchBytes, bytesPerSecond / 10)),
      pushes: new Semaphore(PUSHES_MAX),
      fills: new Semaphore(FILLS_MAX),
      occupied: occupiedPoints(files, log),
      ended,
      replicaFailed: (...trouble) => this.#replicaFailed(...trouble),
    };
    const caughtUp = new CaughtUp(this.#context);
    this.#backup = new Backup(this.#context, (point, version) => {
      this.#points.get(point)?.overtaken(version);
    });
    this.#surveys = new Surveys(this.#context, {
      surveyed: (link, session, found) => {
        this.#points.get(link.owner.point)?.surveyed(link, session, found);
      },
      refused: (link, refusal) => link.refused(refusal),
    });
    this.#repair = new ReplicaRepair(this.#context);
    for (let point = 0; point < RING_POINTS; point++) {
      const host: PointHost = {
        promised: (asked: number) => this.#backup.versionOf(asked),
        survey: this.#surveys.want.bind(this.#surveys),
        sessionUsed: this.#surveys.used.bind(this.#surveys),
        complete: caughtUp.report.bind(caughtUp),
        called: caughtUp.called.bind(caughtUp),
        damaged: (file, error) => this.#damagedHere(primary, file, error),
      };
      const primary = new PrimaryPoint(this.#context, host, point);
      this.#points.set(point, primary);
    }
    this.#served = new ServedFiles({
      context: this.#context,
      repair: this.#repair,
      points: this.#points,
      damagedCopy: (name, error) => this.#damagedCopy(name, error),
      close: () => this.close(),
    });
    this.#gateFiles();
    this.#forget = placement.onChange((points) => this.#changed(points));
    this.#known = options.known === undefined;
    this.#changed([...this.#points.keys()]);
    void options.known?.then(() => this.#begin());
    void Promise.allSettled([this.#context.occupied.ready]).then(() => this.#reviewRetired());
    void scrub(this.#context, this.#repair, () => this.#points.values());
  }

  /** The RPC methods for other stores. */
  methods(): RpcMethods {
    const { limits } = this.#context;
    const requests = this.#requests;
    const damaged = (params: DamagedParams): { kind: 'done' } => this.#damagedThere(params);
    const known = (): boolean => this.#known;
    return replicaMethods({ backup: this.#backup, requests, limits, known, damaged });
  }

  /** The files of the points whose primary this store is. */
  files(): PrimaryFiles {
    return this.#served;
  }

  /** Stops replication; the files stay open. */
  async close(): Promise<void> {
    if (this.#ended.signal.aborted) return;
    this.#forget();
    this.#ended.abort(fault('LOG_CLOSED', { path: `store ${this.#context.store}` }));
    for (const point of this.#points.values()) point.close();
    this.#context.files.setGate(null);
  }

  #gateFiles(): void {
    const gates = new WeakMap<StoredFile, FileGate>();
    this.#context.files.setGate((stored) => {
      const known = gates.get(stored);
      if (known !== undefined) return known;
      const point = present(
        this.#points.get(ringPointOf(stored.state.name)),
        'every point is known',
      );
      const gate = new FileGate(point, stored);
      gates.set(stored, gate);
      return gate;
    });
  }

  #begin(): void {
    if (this.#ended.signal.aborted) return;
    this.#known = true;
    this.#changed([...this.#points.keys()]);
  }

  /** The points that an earlier process has retired may be found only after the configurations are known. */
  #reviewRetired(): void {
    if (!this.#known || this.#ended.signal.aborted) return;
    for (const point of this.#points.keys()) {
      if (this.#context.files.isRetired(point)) this.#leave(point);
    }
  }

  #changed(points: readonly number[]): void {
    if (!this.#known) return;
    for (const point of points) {
      this.#points.get(point)?.reconfigure(this.#context.placement.config(point));
      this.#leave(point);
    }
  }

  /** Discards the outdated files of a point once they are not needed, retrying on disk errors. */
  #leave(point: number): void {
    const { placement, store, files, clock, limits, log, ended } = this.#context;
    const config = placement.config(point);
    if (config === null || (isIn(config, store) && !files.isRetired(point))) return;
    const left = this.#leaves.run(async () => {
      await this.#backup.leave(point);
      await this.#backup.discardRetired(point);
    });
    left.catch((error: unknown) => {
      if (ended.aborted) return;
      log.error('cannot discard the files of a ring point', { point, reason: reasonOf(error) });
      clock.timer(limits.retryMsMax, () => this.#leave(point));
    });
  }

  /** Reports are rate-limited: every request hits the same failure until the keeper acts. */
  #replicaFailed(store: string, point: number, version: number, error: unknown): void {
    const { clock, log, placement } = this.#context;
    const place = store === this.#context.store ? this.#points.get(point) : undefined;
    place?.startOver();
    const isLast = place?.isLast === true;
    const trouble = `${store} ${point} ${version}`;
    const before = this.#reported.get(trouble);
    if (before !== undefined && clock.now() - before < UNFIT_AGAIN_MS) return;
    if (this.#reported.size >= TROUBLES_MAX) this.#reported.clear();
    this.#reported.set(trouble, clock.now());
    const reason = reasonOf(error);
    const facts = { unfit: store, point, reason };
    if (isLast) {
      log.error('cannot write the only replica of a ring point; retrying', facts);
      return;
    }
    log.error('a store cannot keep its replica of a ring point', facts);
    placement.replicaFailed(store, point, version, reason).catch((refused: unknown) => {
      log.warn('cannot notify the leader of a failed store', { reason: reasonOf(refused) });
    });
  }

  #damagedHere(point: PrimaryPoint, file: PrimaryFile, error: unknown): void {
    this.#repair.mendLater({ point, file }, error);
  }

  /** On the primary: another replica has found its copy corrupt. */
  #damagedThere({ point, name, store }: DamagedParams): { kind: 'done' } {
    const place = this.#points.get(point);
    const file = place?.files.get(name);
    if (place?.active && file !== undefined) {
      this.#context.log.error('a replica of a file is corrupt and is being rebuilt', {
        name,
        store,
      });
      for (const link of place.links) if (link.store === store) link.restart(file);
    }
    return { kind: 'done' };
  }

  /** Handles corruption that a read found in a local copy. */
  #damagedCopy(name: string, error: unknown): void {
    const { placement, store, peers, log } = this.#context;
    const point = ringPointOf(name);
    const config = placement.config(point);
    if (config === null) return;
    const place = this.#points.get(point);
    const file = place?.files.get(name);
    if (place?.active && file !== undefined) return this.#damagedHere(place, file, error);
    log.error('the local replica of a file is corrupt', { name, reason: reasonOf(error) });
    const reply = peers.call({
      store: config.replicas[0],
      method: METHODS.damaged,
      params: { point, version: config.version, name, store },
      answer: doneHereSchema,
    });
    reply.catch((reason: unknown) => {
      log.warn('cannot notify the primary of a corrupt replica', {
        name,
        reason: reasonOf(reason),
      });
    });
  }
}

const doneHereSchema = z.object({ kind: z.literal('done') });

function occupiedPoints(files: StoredFiles, log: Logger): OccupiedPoints {
  const points = new Set<number>();
  const ready = Promise.all([files.pointsWithFiles(), files.loadRetired()]).then(([found]) => {
    for (const point of found) points.add(point);
  });
  ready.catch((error: unknown) => {
    log.error('cannot list the ring points that have files', { reason: reasonOf(error) });
  });
  return { ready, points };
}
