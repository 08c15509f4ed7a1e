/** A cache of each job's stored dead letters and gaps, for the web UI and the metrics. */
import type { Service } from '../api/index.ts';
import type { Clock } from '../core/index.ts';
import { LetterCounter, type Losses, readGaps } from '../health/index.ts';
import { type JobView, sumCounts } from '../leader/index.ts';
import { ViewPart } from './view-part.ts';

/** `dlq dismiss` changes only files, so they are read again after this long. */
const REFRESH_MS = 5000;
/** All replicas of a file may be down. */
const LIMIT_MS = 1000;

interface Entry {
  readonly counter: LetterCounter;
  readonly part: ViewPart<Count>;
  latest: Count | null;
}

interface Count {
  readonly losses: Losses;
  /** What the leader said of the job when the count began. */
  readonly version: string;
  readonly at: number;
}

export class JobLosses {
  readonly #clock: Clock;
  readonly #jobs = new Map<string, Entry>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Null if the files have not been read in time. @param isCluster some files may be out of reach */
  async of(service: Service, view: JobView, isCluster: boolean): Promise<Losses | null> {
    const entry = this.#entryOf(view.job);
    const { dead = 0, warnings = 0 } = sumCounts(view.stages.map(({ counts }) => counts));
    const version = `${view.state} ${view.endedAt} ${dead} ${warnings} ${view.retried}`;
    const at = this.#clock.now();
    const { latest, counter, part } = entry;
    if (latest?.version === version) {
      // The files of an ended job change only when its open letters are dismissed.
      const isFinal = view.endedAt !== null && latest.losses.letters.open === 0;
      if (isFinal || at - latest.at < REFRESH_MS) return latest.losses;
    }
    const count = async (): Promise<Count> => {
      const [letters, gaps] = await Promise.all([
        counter.count(service),
        readGaps(service, view.job),
      ]);
      return { losses: { letters, gaps }, version, at };
    };
    entry.latest = isCluster ? ((await part.get(count))?.value ?? null) : await count();
    if (entry.latest === null) return null;
    // An older count still proves that there are losses, but not that there are none.
    const { losses } = entry.latest;
    const isCurrent = entry.latest.version === version && at - entry.latest.at < 2 * REFRESH_MS;
    return isCurrent || losses.letters.total > 0 || losses.gaps.length > 0 ? losses : null;
  }

  /** Drops what is known of all other jobs. */
  keepOnly(views: readonly JobView[]): void {
    const kept = new Set(views.map(({ job }) => job));
    for (const job of this.#jobs.keys()) if (!kept.has(job)) this.#jobs.delete(job);
  }

  #entryOf(job: string): Entry {
    return this.#jobs.getOrInsertComputed(job, () => ({
      counter: new LetterCounter(job),
      part: new ViewPart({ clock: this.#clock, limitMs: LIMIT_MS }),
      latest: null,
    }));
  }
}
