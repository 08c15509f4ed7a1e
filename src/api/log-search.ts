/** Searches in the logs of one node, and of all. */
import * as z from 'zod';
import { items, type Requests } from './request.ts';

/** Matching lines of one file of one node, in order, or why the node's search ended early. */
export interface FoundLines {
  /** `host:port` */
  readonly node: string;
  /** below the folder of logs */
  readonly file: string;
  readonly lines: readonly string[];
  readonly problem: string | null;
}

export interface LogSearch {
  /** Lines of all logs that match, of each file in order. @throws PATTERN_UNUSABLE */
  searchLogs(pattern: string, signal?: AbortSignal): AsyncIterable<FoundLines>;
}

const pattern = z.string().max(1024);

/** To any node, about the logs of all. */
export const logRequests = {
  searchLogs: items('logs.search-all', ['pattern', pattern]),
} satisfies Requests<LogSearch>;

/** From one node to another, about its own logs. */
export const ownLogRequests = {
  searchLogs: items('logs.search', ['pattern', pattern]),
} satisfies Requests<LogSearch>;
