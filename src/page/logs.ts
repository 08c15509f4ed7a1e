/** Logs for the page: the end of one, what follows, and lines of all that have a text. */

import type { LogFile, Service } from '../api/index.ts';
import { isFault } from '../core/index.ts';
import { jobLogName } from '../job-manager/index.ts';
import type { FoundLog, LogPart } from './view.ts';

/** What is shown of a log at first, and how much more comes at once. */
const PART_BYTES = 64 * 1024;
const LINES_MAX = 200;
const LINE_CHARS_MAX = 500;

/** The log of the job itself, from byte `from` on; its end when there is none. */
export async function jobLog(service: Service, job: string, from: number | null): Promise<LogPart> {
  const name = jobLogName((await service.job(job)).job);
  const [file] = await service.list(name);
  if (file === undefined) return { text: '', next: 0 };
  const start = from ?? Math.max(0, file.length - PART_BYTES);
  const { text, next } = await partOf(service.read(name, start), start, start > 0 && from === null);
  const lines = text.split('\n').filter((line) => line !== '');
  return { text: lines.map(eventText).join(''), next };
}

function eventText(line: string): string {
  const { at, text } = JSON.parse(line) as { at: number; text: string };
  return `${new Date(at).toISOString()} ${text}\n`;
}

interface TaskLogPlace {
  readonly stage: number;
  readonly index: number;
  /** Where an earlier part ended, and on which node; null for the end of the log. */
  readonly from: number | null;
  readonly node: string | null;
}

/** The log of a task on the node of its current attempt. */
export async function taskLog(
  service: Service,
  name: string,
  place: TaskLogPlace,
): Promise<LogPart> {
  const { job } = await service.job(name);
  const [{ files }, tasks] = await Promise.all([service.logs(job), service.tasks(job)]);
  const isOfTask = ({
    stage,
    index,
  }: {
    readonly stage: number;
    readonly index: number;
  }): boolean => stage === place.stage && index === place.index;
  // A node that has left the cluster has an id and no address: `host:port#boot id`.
  const node = tasks.find(isOfTask)?.vm?.replace(/#.*/, '') ?? '';
  const file = files.find((each) => isOfTask(each) && !each.older && each.vm === node);
  if (file === undefined) return { text: '', next: 0, node };
  const from = place.node === null || place.node === node ? place.from : null;
  // a log that was rotated is shorter than what was read of it
  const isNew = from === null || from > file.bytes;
  const start = isNew ? Math.max(0, file.bytes - PART_BYTES) : from;
  if (start === file.bytes) return { text: '', next: start, node };
  return { ...(await partOf(readFrom(service, file, start), start, isNew && start > 0)), node };
}

function readFrom(
  service: Service,
  { vm, ...file }: LogFile,
  from: number,
): AsyncIterable<Uint8Array> {
  const { job, stage, index, older } = file;
  return service.readLog(vm, { job, stage, index, older, ...(from === 0 ? {} : { from }) });
}

/** Whole lines, at most `PART_BYTES` of them or one. */
async function partOf(
  pieces: AsyncIterable<Uint8Array>,
  start: number,
  isCut: boolean,
): Promise<LogPart> {
  const read: Uint8Array[] = [];
  let length = 0;
  for await (const piece of pieces) {
    read.push(piece);
    length += piece.length;
    if (length >= PART_BYTES) break;
  }
  const bytes = Buffer.concat(read);
  const first = isCut ? bytes.indexOf(10) + 1 : 0;
  const end = bytes.lastIndexOf(10) + 1;
  return { text: bytes.toString('utf8', first, end), next: start + end };
}

/** Jobs are known by the first digits of their ids. */
function shortFile(file: string): string {
  return file.replace(/^([0-9a-f]{8})[0-9a-f]{24}\//, '$1/');
}

/** Lines of all logs in which `text` stands as it is. */
export async function searchText(
  service: Pick<Service, 'searchLogs'>,
  text: string,
  signal: AbortSignal,
): Promise<FoundLog> {
  const pattern = text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');
  const lines: FoundLog['lines'][number][] = [];
  const problems: string[] = [];
  const enough = new AbortController();
  const over = AbortSignal.any([signal, enough.signal]);
  try {
    for await (const { node, file, lines: found, problem } of service.searchLogs(pattern, over)) {
      for (const line of found)
        lines.push({ where: `${node} ${shortFile(file)}`, text: line.slice(0, LINE_CHARS_MAX) });
      if (problem !== null) problems.push(`${node}: ${problem}`);
      if (lines.length > LINES_MAX) break;
    }
  } catch (error) {
    if (!isFault(error, 'PATTERN_UNUSABLE')) throw error;
    problems.push('the search text is too long; shorten it');
  } finally {
    enough.abort();
  }
  return { lines: lines.slice(0, LINES_MAX), isPart: lines.length > LINES_MAX, problems };
}
