/**
 * Chooses how a job reads and writes its logs. Only this file knows the data formats.
 *
 * 1. A job and each of its file sources get a *stamp* when they are described. Formats 1 to 3 had none.
 * 2. A job keeps its format for life. Its logs, channels and output are numbered by one another and may be on several
 *    nodes, so no single write could switch them all. A savepoint moves its state to a job of today.
 * 3. A restored source keeps the stamp of its position, and a restored sink the keys of its results. Both may be older
 *    than their job.
 */

export interface Stamp {
  readonly dataFormat?: 4 | undefined;
}

export interface KeyStamp {
  /** The sink continues results whose keys were stored as they were spelled (3). */
  readonly hasTextKeys?: boolean | undefined;
}

const PYTHON_API_WITHOUT_ROWS = 7;

export const CURRENT_STAMP: Stamp = { dataFormat: 4 };

export function stampOf({ dataFormat }: Stamp): Stamp {
  return dataFormat === undefined ? {} : { dataFormat };
}

export interface JobAdapter {
  /** Its output logs may have control lines. Without them, a result may start with any byte. */
  readonly hasControlLines: boolean;
  /** Its parts exchange binary messages, and otherwise text (`escaped-lines.ts`). */
  readonly hasMessages: boolean;
  /** Its package holds the whole Python project, and otherwise the imported modules. */
  readonly uploadsProject: boolean;
  /** Why it can neither delete results nor gain a source or a sink, with the remedy; null if it can. */
  readonly obstacle: string | null;
}

const CURRENT_JOB: JobAdapter = {
  hasControlLines: true,
  hasMessages: true,
  uploadsProject: true,
  obstacle: null,
};

const JOB_UP_TO_FORMAT_3: JobAdapter = {
  hasControlLines: false,
  hasMessages: false,
  uploadsProject: false,
  obstacle:
    'the job has the data format of an earlier release; restore a savepoint of it as a new job, or use --restart',
};

export function jobAdapter({ dataFormat }: Stamp): JobAdapter {
  return dataFormat === undefined ? JOB_UP_TO_FORMAT_3 : CURRENT_JOB;
}

export interface SourceAdapter {
  /**
   * Its records are its rows as JSON, by which its positions count: the bytes of all columns of Parquet, without its
   * writer's metadata, and the rows of several CSV files, without the blank ones.
   */
  readonly countsJson: boolean;
  /** Why it cannot continue with only some of its columns; null if it can. */
  readonly obstacleToColumns: string | null;
}

const CURRENT_SOURCE: SourceAdapter = { countsJson: false, obstacleToColumns: null };

const SOURCE_UP_TO_FORMAT_3: SourceAdapter = {
  countsJson: true,
  obstacleToColumns:
    'because an earlier release saved its position, which depends on all columns; remove `columns`',
};

export function sourceAdapter({ dataFormat }: Stamp): SourceAdapter {
  return dataFormat === undefined ? SOURCE_UP_TO_FORMAT_3 : CURRENT_SOURCE;
}

/** Whether an earlier release may read the logs of this job's CSV sinks, and would take each line for a JSON object. */
export function logsOnlyObjects({
  pythonApi = 0,
}: {
  readonly pythonApi?: number | undefined;
}): boolean {
  return pythonApi <= PYTHON_API_WITHOUT_ROWS;
}

/** Whether the keys in a sink's log are spelled as in its results, so that 1 and 1.0 are two. */
export function spellsKeys(job: Stamp, sink: KeyStamp): boolean {
  return job.dataFormat === undefined || sink.hasTextKeys === true;
}
