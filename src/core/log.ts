import { existsSync, renameSync, statSync } from 'node:fs';
import pino from 'pino';
import type { Clock } from './clock.ts';

/** Fields of a structured line; short values, never payloads or secrets. */
export type LogFields = Readonly<Record<string, string | number | boolean | null>>;

/** The log of the program: one sentence a line, with the facts in `fields`. */
export interface Logger {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
  /** A logger that adds `fields` to every line. */
  child(fields: LogFields): Logger;
}

/** Control characters: a reason may quote a peer, which must not steer the terminal. */
const CONTROL = /(?![\n\t])[\p{Cc}\u200e\u200f\u2028-\u202e\u2066-\u2069]/gu;

/** A logger that drops everything. */
export const silentLog: Logger = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  child: () => silentLog,
};

/** A log file that grows beyond this is renamed to `.1`, an older one to `.2`, ... */
export const LOG_FILE_BYTES_MAX = 16 * 1024 * 1024;
/** How many renamed log files are kept. */
export const LOG_FILES_KEPT = 4;

export interface FileLogOptions {
  readonly level?: 'debug' | 'info' | 'warn';
  readonly bytesMax?: number;
  readonly kept?: number;
}

/**
 * A logger that appends JSON lines to the file `path`, synchronously, so that the last words of a
 * dying process are there. The file is rotated by size, and opened with the first line: until then a short run has
 * other things to do.
 */
export function fileLog(path: string, options: FileLogOptions = {}): Logger {
  let opened: pino.Logger | null = null;
  return wrap(() => {
    opened ??= openLog(path, options);
    return opened;
  });
}

function openLog(path: string, options: FileLogOptions): pino.Logger {
  const { level = 'info', bytesMax = LOG_FILE_BYTES_MAX, kept = LOG_FILES_KEPT } = options;
  let file: ReturnType<typeof pino.destination> | null = null;
  let bytes = 0;
  const append = (line: string): void => {
    if (file === null) {
      file = pino.destination({ dest: path, sync: true, mkdir: true, append: true });
      // a full disk must not end the process, so the line is dropped
      file.on('error', () => undefined);
      bytes = sizeOf(path);
    }
    if (bytes > bytesMax) {
      bytes = 0;
      rotate(path, kept);
      file.reopen(path);
    }
    bytes += Buffer.byteLength(line);
    file.write(line);
  };
  const rotating = {
    write(line: string): void {
      try {
        append(line);
      } catch (error) {
        // The line is also dropped if the system refuses to create or rotate the file.
        if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
      }
    },
  };
  return pino({ level, base: null, timestamp: pino.stdTimeFunctions.isoTime }, rotating);
}

/** The bytes of a file, 0 when there is none. */
export function sizeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}

/** Renames `path` to `.1`, an older one to `.2`, and so on, `kept` of them. */
export function rotate(path: string, kept: number): void {
  for (let i = kept - 1; i >= 0; i--) {
    const from = i === 0 ? path : `${path}.${i}`;
    if (existsSync(from)) renameSync(from, `${path}.${i + 1}`);
  }
}

/**
 * A logger for people: `time level message` on `stream`. Warnings and errors come with their facts, so
 * that they say where and why; other lines leave them to the file.
 */
export function plainLog(
  stream: { write(text: string): unknown },
  clock: Clock,
  known: LogFields = {},
): Logger {
  const say = (message: string): void => {
    const time = new Date(clock.wall()).toISOString().slice(11, 23);
    stream.write(`${time} ${message.replace(CONTROL, '?')}\n`);
  };
  const complain = (level: string, message: string, fields: LogFields = {}): void =>
    say(`${level}: ${message}${spoken({ ...known, ...fields })}`);
  return {
    debug() {},
    info: say,
    warn: (message, fields) => complain('warning', message, fields),
    error: (message, fields) => complain('error', message, fields),
    child: (fields) => plainLog(stream, clock, { ...known, ...fields }),
  };
}

/** ` (name value, ...): reason`, on the same line */
function spoken({ reason = null, ...facts }: LogFields): string {
  const said = Object.entries(facts).filter(([, value]) => value !== null && value !== '');
  const where = said.map(([name, value]) => `${name} ${value}`).join(', ');
  const why = reason === null ? '' : `: ${reason}`;
  return `${where === '' ? '' : ` (${where})`}${why}`.replaceAll('\n', ' ');
}

/** A logger that writes to each of `logs`. */
export function severalLogs(...logs: readonly Logger[]): Logger {
  const each = (level: 'debug' | 'info' | 'warn' | 'error') => {
    return (message: string, fields?: LogFields): void => {
      for (const log of logs) log[level](message, fields);
    };
  };
  return {
    debug: each('debug'),
    info: each('info'),
    warn: each('warn'),
    error: each('error'),
    child: (fields) => severalLogs(...logs.map((log) => log.child(fields))),
  };
}

function wrap(inner: () => pino.Logger): Logger {
  return {
    debug: (message, fields) => inner().debug(fields ?? {}, message),
    info: (message, fields) => inner().info(fields ?? {}, message),
    warn: (message, fields) => inner().warn(fields ?? {}, message),
    error: (message, fields) => inner().error(fields ?? {}, message),
    child: (fields) => {
      let made: pino.Logger | null = null;
      return wrap(() => {
        made ??= inner().child(fields);
        return made;
      });
    },
  };
}
