/**
 * The JSON that the web UI's server sends to the browser. Strings are already formatted, so the
 * browser decides nothing. A member called `says` is the main text of its element.
 */

/** What `GET /api/view` answers: everything that the UI shows without a click. */
export interface PageView {
  /** Milliseconds since 1970. */
  readonly at: number;
  /** The node that answered. */
  readonly from: string;
  /** What is wrong, for the title of the window; empty when nothing is. */
  readonly alarm: string;
  readonly answers: readonly Answer[];
  readonly jobs: readonly JobCard[];
  /** Ended jobs that are not in `jobs`. */
  readonly more: number;
  /** Why `jobs` are missing or old; empty when they are neither. */
  readonly jobsProblem: string;
  /** Null without a cluster. */
  readonly nodes: readonly NodeRow[] | null;
  /** The run that serves the web UI has ended: there will be no newer view. */
  readonly isLast: boolean;
  /** Jobs can be stopped from here. */
  readonly mayStop: boolean;
  /** What a command needs to reach these jobs, such as ` --cluster 10.0.0.1:7070`; may be empty. */
  readonly reach: string;
}

/** `GET /api/older` answers with one of these for each ended job that the view leaves out. */
export type OlderJob = Pick<JobCard, 'job' | 'name' | 'state'>;

/** One of the headline questions, such as "Is it running?". `more` is the detail below the answer. */
export interface Answer {
  readonly question: string;
  readonly says: string;
  /** It needs the user's attention. */
  readonly isBad: boolean;
  readonly more: string;
  /** Where it is shown: a job by its id, the nodes, or all jobs. */
  readonly about: { readonly job: string; readonly tab: Tab } | 'nodes' | 'jobs';
}

/** The tabs of a job. `letters` shows dead letters, `way` traces a record, and `proof` verifies. */
export type Tab = 'charts' | 'tasks' | 'views' | 'samples' | 'letters' | 'way' | 'log' | 'proof';

/** Also what `GET /api/job` answers. */
export interface JobCard {
  readonly job: string;
  readonly name: string;
  readonly isLive: boolean;
  /** `running for 14 h` */
  readonly state: string;
  /** What needs attention; empty when nothing does. */
  readonly warning: string;
  readonly says: string;
  /** The number of dead letters. */
  readonly dead: number;
  readonly flow: readonly FlowPart[];
  /** Further rows for the edges of a graph that `flow` does not have; absent for a chain. */
  readonly branches?: readonly (readonly FlowPart[])[];
  /** Absent for a job without Python steps. */
  readonly steps?: StepGraph;
  /** Present for a job with SQL. */
  readonly hasViews?: true;
  /** Absent for a job that follows no view of PostgreSQL. */
  readonly followedViews?: readonly FollowedViewRow[];
  /** Absent for a job without mirrors. */
  readonly mirrors?: readonly MirrorRow[];
  readonly tasks: readonly TaskRow[];
  /** The sources, stages and sinks that run in one task. */
  readonly serial: readonly SerialRow[];
}

/** A mirrored table. A string is empty where it does not apply. */
export interface MirrorRow {
  readonly name: string;
  readonly state: string;
  readonly lag: string;
  readonly copied: string;
  readonly reason: string;
}

export interface SerialRow {
  /** `stage totals` */
  readonly name: string;
  readonly reason: string;
}

/** A string is empty where it does not apply. */
export interface FollowedViewRow {
  readonly name: string;
  readonly method: string;
  readonly key: string;
  readonly cost: string;
  readonly lag: string;
  readonly notes: readonly string[];
  readonly problem: string;
}

/** The graph as the user wrote it: one box for each source, step and sink. */
export interface StepGraph {
  readonly boxes: readonly StepBox[];
  /** The ids of a producer and a consumer. */
  readonly edges: readonly (readonly [from: string, to: string])[];
  /** The stages that run the steps. */
  readonly groups: readonly { readonly id: string; readonly label: string }[];
  /** Present if it shows the views of a query instead of its step. */
  readonly hasViews?: true;
}

export interface StepBox {
  readonly id: string;
  readonly name: string;
  /** `source`, `sink`, `table`, `view`, `output`, or the kind of the step */
  readonly kind: string;
  readonly counts: string;
  /** Empty when there is nothing to warn of. */
  readonly warning: string;
  /** The id of its group; null for a source or a sink. */
  readonly group: string | null;
  /** For a query's table, view or output, its percentage of the time, if that is known. */
  readonly timePercent?: number;
  /** For such a box, the size of its state: `1.2k rows`, or `no state`. */
  readonly state?: string;
}

/** A part of the diagram of stages: `end` is a source or a sink, and `pipe` is an arrow. */
export type FlowPart =
  /** Stands for the source or a stage that another row shows. */
  | { readonly kind: 'link'; readonly name: string }
  | {
      readonly kind: 'end';
      readonly name: string;
      readonly lines: readonly string[];
      /** Its last line is a warning. */
      readonly isBad: boolean;
    }
  | {
      readonly kind: 'pipe';
      readonly rate: string;
      /** Queued records; empty when there are few. */
      readonly waiting: string;
      readonly isFull: boolean;
    }
  | {
      readonly kind: 'stage';
      readonly name: string;
      readonly tasks: number;
      /** The percentages of the time in which it is busy, and in which it is backpressured. */
      readonly working: number;
      readonly heldBack: number;
      readonly says: string;
      readonly cost: string;
      readonly dead: number;
      /** It is the job's bottleneck. */
      readonly isLimit: boolean;
    };

export interface TaskRow {
  readonly name: string;
  readonly node: string;
  readonly pids: string;
  readonly state: string;
  readonly rate: string;
  /** The percentage of the time in which it is busy. */
  readonly works: string;
  /** The epoch of its current attempt. */
  readonly starts: number;
  /** The number of records that it has consumed. */
  readonly taken: string;
  readonly dead: number;
  /** Where its log is: `/api/log` takes these. */
  readonly stage: number;
  readonly index: number;
}

export interface NodeRow {
  readonly address: string;
  /** Its role, such as `leader`, `voter` or `died 40 s ago`. */
  readonly part: string;
  readonly isGone: boolean;
  readonly tasks: string;
  readonly cpu: string;
  readonly diskFree: string;
}

/** Dead letters of one stage that ended in the same way. */
export interface LetterGroup {
  /** It stays the same while letters are added. */
  readonly id: string;
  readonly stage: string;
  /** The last line of the trace. */
  readonly cause: string;
  readonly count: number;
  /** Milliseconds since 1970 of the first and the last one; null if that was not recorded. */
  readonly from: number | null;
  readonly to: number | null;
  readonly newest: {
    readonly id: string;
    /** `line 18 of in.txt`, as `rainstorm dlq ls` names it */
    readonly origin: string;
    /** `a result of parse`, where the id leads to no record of a source */
    readonly result: string | null;
    readonly key: string;
    readonly value: string;
    readonly reason: string;
    readonly trace: string;
  };
}

/** What `GET /api/letters` answers. */
export interface Letters {
  readonly groups: readonly LetterGroup[];
  /** How many others were retried. */
  readonly retaken: number;
  /** Only the last part of the file was read. */
  readonly isPart: boolean;
}

/** What `GET /api/log` answers: text, and the offset at which to continue. */
export interface LogPart {
  readonly text: string;
  readonly next: number;
  /** For a task, the node of its current attempt. Each node has a log of its own. */
  readonly node?: string;
}

/** What `GET /api/search` answers. */
export interface FoundLog {
  readonly lines: readonly { readonly where: string; readonly text: string }[];
  /** More lines match than are listed. */
  readonly isPart: boolean;
  /** Nodes that could not be searched, a sentence each. */
  readonly problems: readonly string[];
}

/** What happened to a record at one source, task or sink; `GET /api/trace` answers with a list. */
export interface WayStep {
  readonly where: string;
  readonly says: string;
}

/** What `POST /api/verify` answers. */
export interface Proof {
  readonly isProved: boolean;
  readonly summary: string;
  readonly checks: readonly {
    readonly claim: string;
    readonly outcome: string;
    readonly first: string;
  }[];
}

/** What `GET /api/charts` answers: the last hour of a job. */
export interface JobCharts {
  /** Milliseconds since 1970, ascending. */
  readonly times: readonly number[];
  readonly charts: readonly Chart[];
  /** Oldest first. */
  readonly marks: readonly ChartMark[];
}

export interface Chart {
  readonly title: string;
  readonly unit: 'rate' | 'count' | 'bytes' | 'ms';
  /** One or two, each with a value for each time; null where it is unknown. */
  readonly series: readonly {
    readonly label: string;
    readonly values: readonly (number | null)[];
  }[];
}

export interface ChartMark {
  readonly at: number;
  readonly kind: 'restart' | 'move' | 'rescale' | 'update';
  readonly text: string;
}

/** `POST /api/samples` answers with one of these for each step. */
export interface StepSamples {
  readonly id: string;
  readonly name: string;
  readonly kind: string;
  /** For the results of a query, or of one of its outputs: the name of its step. */
  readonly query?: string;
  /** Newest first. */
  readonly records: readonly { readonly at: number; readonly text: string }[];
}

/** `POST /api/views` answers with one of these for each view, output and table of a query. */
export interface ViewCard {
  readonly name: string;
  /** `view`, `output` or `table` */
  readonly kind: string;
  /** The name of the query's step. */
  readonly step: string;
  readonly text: string;
  /**
   * Its part of the time that the job's queries have recently taken, from 0 to 1; null unless they
   * are running.
   */
  readonly timeShare: number | null;
  /** The time that it has taken since the query's processes started; null unless they are running. */
  readonly seconds: number | null;
  /** How many it holds; null if neither a running task nor the committed state has been read. */
  readonly rows: number | null;
  /** Why it stores nothing; otherwise empty. */
  readonly note: string;
  readonly operators: readonly {
    readonly name: string;
    readonly rule: string;
    readonly stores: readonly {
      readonly title: string;
      /** `12 rows, 1.1 kB` in the committed state, `up to 15 rows` in a running task; otherwise empty. */
      readonly size: string;
      /** Its first rows; none where samples are off, or the committed state has not been read. */
      readonly first: readonly string[];
    }[];
  }[];
}

/** What `GET /api/night` answers: the last twelve hours. */
export interface Night {
  /** Milliseconds since 1970 of its beginning and end. */
  readonly from: number;
  readonly to: number;
  readonly jobs: readonly {
    readonly job: string;
    readonly name: string;
    /** Records per second in equal intervals; null where there is no data. */
    readonly rates: readonly (number | null)[];
  }[];
  /** The newest first. */
  readonly events: readonly NightEvent[];
  /** The history of the jobs could not be read. */
  readonly isPart: boolean;
}

export interface NightEvent {
  readonly at: number;
  readonly text: string;
  /** It needs the user's attention. */
  readonly isBad: boolean;
}
