/**
 * `rainstorm fs create | append | ls | stat | rm | store`. Every `fs` command also takes names with `hydfs:`,
 * as job files have them.
 */
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import {
  APPEND_BYTES_MAX,
  APPENDS_AHEAD,
  type FilePlaces,
  type NodePlace,
  type Service,
  type StoredCopy,
} from '../../api/index.ts';
import { collectSeldom, fault, isFault, mapConcurrent, reasonOf, sleep } from '../../core/index.ts';
import type { FileInfo } from '../../hydfs/index.ts';
import { jobOfFile, KEPT_UNTIL_FILE, storedName } from '../../job/index.ts';
import { appendTrouble } from '../../node/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { humanBytes, humanCount, visible } from '../format/index.ts';
import { type Io, write } from '../io.ts';
import { showTransfer, type Transfer } from '../transfer.ts';
import { givenName } from './file-name.ts';
import { removeWithMarker, uploadMarked } from './marked-upload.ts';
import { momentText, printListing, printResult, type Shown } from './print.ts';
import { ask, REACH_FLAGS } from './reach.ts';

const listColumns: readonly Shown<FileInfo>[] = [
  { title: 'NAME', cell: ({ name }) => name },
  {
    title: 'SIZE',
    align: 'right',
    cell: ({ length, damaged }) => (damaged === undefined ? humanBytes(length) : 'damaged'),
  },
  { title: 'BYTES', align: 'right', cell: ({ length }) => length },
  { title: 'FILE ID', align: 'right', cell: ({ fileId }) => fileId },
  { title: 'CREATED', cell: ({ createdAt }) => momentText(createdAt === 0 ? null : createdAt) },
];

const storeColumns: readonly Shown<StoredCopy>[] = [
  { title: 'FILE ID', align: 'right', cell: ({ fileId }) => fileId },
  { title: 'NAME', cell: ({ name }) => name },
  { title: 'BYTES', align: 'right', cell: ({ length }) => length },
];

/** Shown without a cluster. */
const localColumn: Shown<StoredCopy> = { title: 'ON', cell: () => 'local' };

const statColumns: readonly Shown<FileInfo>[] = [
  ...listColumns,
  { title: 'TRIMMED TO', align: 'right', cell: ({ trimmedTo }) => trimmedTo },
  { title: 'WRITERS', align: 'right', cell: ({ writers }) => writers },
  { title: 'ON', cell: ({ replicas }) => replicas.join(',') },
];

/** How long `create` waits until a new file has all its copies. */
const COPIES_MS = 10_000;
const LOOK_MS = 100;
/** Exit code after Ctrl-C (128 + SIGINT). */
const INTERRUPTED = 130;

async function create(line: CommandLine, io: Io): Promise<ExitCode> {
  const [, , stored, local] = line.words;
  const name = givenName(stored);
  const input = local === undefined ? null : await openInput(local, io);
  const shown = { io, quiet: line.flags.quiet, title: `storing ${name}` };
  const options = { make: true, again: input === null ? 'refused' : 'never' } as const;
  const made = await ask(
    line,
    io,
    async (service) => {
      const fill = async (from: Input): Promise<number> =>
        (await appendAll(service, name, from, shown)).bytes;
      const info = await (input === null
        ? service.create(name)
        : uploadMarked(service, name, io, () => fill(input)));
      return info && { info, places: await allPlaces(service, name, io) };
    },
    options,
  );
  if (made === null) {
    await write(io.stderr, `interrupted, so ${visible(name)} was not created\n`);
    return INTERRUPTED;
  }
  const { info, places } = made;
  const bytes = input === null ? '' : `, ${humanCount(info.length)} bytes`;
  const text = `created ${visible(name)} (file id ${info.fileId})${bytes}${atReplicas(places)}`;
  await printResult(line, io, { text, json: { ...info, replicas: addressesOf(info, places) } });
  return 0;
}

/**
 * The replicas of a file that was just written. If no node answers any more, those from `before`: a write
 * that succeeded must not look like a failure.
 */
export async function placesNow(
  { copies }: { readonly copies: Pick<Service['copies'], 'places'> },
  name: string,
  before: FilePlaces | null,
): Promise<FilePlaces | null> {
  try {
    return await copies.places(name);
  } catch (error) {
    if (isFault(error)) return before;
    throw error;
  }
}

/** The replicas of a new file: all of them, or those that exist after `COPIES_MS`. */
async function allPlaces(service: Service, name: string, io: Io): Promise<FilePlaces | null> {
  const until = io.clock.now() + COPIES_MS;
  for (;;) {
    const places = await placesNow(service, name, null);
    if (places === null || missingCopies(places) === 0 || io.clock.now() >= until) return places;
    await sleep(io.clock, LOOK_MS);
  }
}

function missingCopies({ wanted, replicas }: FilePlaces): number {
  return Math.max(0, (wanted ?? 0) - replicas.length);
}

/** ` at A, B, C`; empty without a cluster. */
export function atReplicas(places: FilePlaces | null): string {
  if (places === null) return '';
  const missing = missingCopies(places);
  const more =
    missing === 0
      ? ''
      : `; ${missing} more ${missing === 1 ? 'replica is' : 'replicas are'} being created`;
  return ` at ${places.replicas.map(({ address }) => address).join(', ')}${more}`;
}

function addressesOf(info: FileInfo, places: FilePlaces | null): readonly string[] {
  return places === null ? info.replicas : places.replicas.map(({ address }) => address);
}

async function remove(line: CommandLine, io: Io): Promise<ExitCode> {
  const name = givenName(line.words[2]);
  await ask(line, io, (service) => removeWithMarker(service, name), {
    again: 'refused',
    brief: true,
  });
  await printResult(line, io, { text: `removed ${visible(name)}`, json: { name } });
  return 0;
}

async function statFile(line: CommandLine, io: Io): Promise<ExitCode> {
  const name = givenName(line.words[2]);
  const info = await ask(line, io, (service) => service.stat(name), { brief: true });
  if (line.flags.json) await printResult(line, io, { text: '', json: info });
  else await printListing(line, io, { rows: [info], columns: statColumns, none: '' });
  return 0;
}

async function list(line: CommandLine, io: Io): Promise<ExitCode> {
  const prefix = storedName(line.words[2] ?? '');
  const body = async (service: Service) => {
    const places = prefix === '' ? null : await placesOrNull(service, prefix);
    return { places, rows: places === null ? await service.list(prefix) : [] };
  };
  const found = await ask(line, io, body, { brief: true });
  if (found.places !== null) return printPlaces(line, io, found.places);
  const none = prefix === '' ? 'no files yet' : `no file name starts with ${visible(prefix)}`;
  const isShort = prefix === '' && !line.flags.json;
  const rows = isShort ? found.rows.filter(isForPeople) : found.rows;
  if (rows.length > 0 || rows === found.rows) {
    await printListing(line, io, { rows, columns: listColumns, none });
  }
  const hidden = found.rows.length - rows.length;
  if (hidden > 0) {
    const files = hidden === 1 ? 'one file' : `${humanCount(hidden)} files`;
    await write(
      io.stderr,
      `${files} under jobs/ not shown; list them with \`rainstorm fs ls jobs/\`\n`,
    );
  }
  return 0;
}

/** Logs and the like of jobs are many, and nobody looks for them, unless they are damaged. */
function isForPeople({ name, damaged }: FileInfo): boolean {
  return damaged !== undefined || (jobOfFile(name) === null && name !== KEPT_UNTIL_FILE);
}

/** Null if the file does not exist, or without a cluster. */
async function placesOrNull(service: Service, name: string): Promise<FilePlaces | null> {
  try {
    return await service.copies.places(name);
  } catch (error) {
    if (isFault(error, 'FILE_MISSING') || isFault(error, 'INVALID_NAME')) return null;
    throw error;
  }
}

const placeColumns: readonly Shown<NodePlace & { readonly role: string }>[] = [
  { title: 'REPLICA', cell: ({ address }) => address },
  { title: 'RING ID', align: 'right', cell: ({ ringId }) => ringId },
  { title: 'ROLE', cell: ({ role }) => role },
];

async function printPlaces(line: CommandLine, io: Io, places: FilePlaces): Promise<ExitCode> {
  if (line.flags.json) {
    await printResult(line, io, { text: '', json: places });
    return 0;
  }
  await write(io.stdout, `${visible(places.name)} (file id ${places.fileId})\n`);
  const rows = places.replicas.map((place, i) => ({
    ...place,
    role: i === 0 ? 'primary' : 'replica',
  }));
  await printListing(line, io, { rows, columns: placeColumns, none: 'no replicas yet' });
  return 0;
}

async function store(line: CommandLine, io: Io): Promise<ExitCode> {
  const { files, address, ringId } = await ask(line, io, (service) => service.copies.stored(), {
    brief: true,
  });
  const rows = [...files].sort((a, b) => a.fileId - b.fileId || (a.name < b.name ? -1 : 1));
  if (line.flags.json && ringId !== null) {
    await printResult(line, io, { text: '', json: { address, ringId, files: rows } });
    return 0;
  }
  if (ringId !== null) await write(io.stdout, `${address} (ring id ${ringId})\n`);
  const columns = ringId === null ? [...storeColumns, localColumn] : storeColumns;
  await printListing(line, io, { rows, columns, none: 'this node stores no files' });
  return 0;
}

async function append(line: CommandLine, io: Io): Promise<ExitCode> {
  const [, , stored, local = '-'] = line.words;
  const name = givenName(stored);
  const input = await openInput(local, io);
  const shown = { io, quiet: line.flags.quiet, title: `appending to ${name}` };
  const body = async (service: Service) => {
    const before = await service.copies.places(name);
    const { bytes, length } = await appendAll(service, name, input, shown);
    return { bytes, length, places: await placesNow(service, name, before) };
  };
  const { bytes, length, places } = await ask(line, io, body, { again: 'never' });
  const text = `appended ${humanCount(bytes)} bytes to ${visible(name)} (${humanCount(length)} in total)${atReplicas(places)}`;
  const replicas =
    places === null ? {} : { replicas: places.replicas.map(({ address }) => address) };
  await printResult(line, io, { text, json: { name, appended: bytes, length, ...replicas } });
  return 0;
}

interface Input {
  readonly pieces: AsyncIterable<Uint8Array>;
  /** Bytes; null for stdin. */
  readonly total: number | null;
  /** Typed at a terminal, so nothing else may be drawn there. */
  readonly typed: boolean;
}

/** Called before anything is written: a wrong path changes nothing. */
async function openInput(local: string, io: Io): Promise<Input> {
  if (local === '-') return { pieces: io.stdin, total: null, typed: io.stdin.isTTY === true };
  const path = resolve(io.cwd, local);
  const found = await stat(path).catch((error: unknown) => {
    throw fault('SOURCE_UNREADABLE', { source: path, reason: reasonOf(error) }, error);
  });
  if (!found.isFile()) {
    throw fault('SOURCE_UNREADABLE', { source: path, reason: 'it is not a regular file' });
  }
  const pieces = createReadStream(path, { highWaterMark: APPEND_BYTES_MAX });
  return { pieces, total: found.size, typed: false };
}

async function appendAll(
  service: Service,
  name: string,
  { pieces, total, typed }: Input,
  shown: Transfer,
): Promise<{ bytes: number; length: number }> {
  collectSeldom();
  let { length } = await service.stat(name);
  let bytes = 0;
  const quiet = shown.quiet || typed;
  await showTransfer({ ...shown, quiet }, async (onProgress) => {
    if (total !== null) onProgress({ done: 0, total });
    const append = async (piece: Uint8Array): Promise<number> => {
      const size = piece.length;
      const after = await service.append(name, piece).catch((error: unknown) => {
        throw appendTrouble(name, error);
      });
      bytes += size;
      onProgress({ done: bytes, total });
      return after;
    };
    const lengths = mapConcurrent(pieces, APPENDS_AHEAD, append);
    for await (const after of lengths) length = Math.max(length, after);
  });
  return { bytes, length };
}

export const fsCommands: Readonly<Record<string, Command>> = {
  'fs create': {
    usage: 'fs create NAME [LOCAL]',
    summary: 'create a file in HyDFS, empty or from a local file',
    flags: [...REACH_FLAGS, 'json', 'quiet'],
    words: [1, 2],
    run: create,
  },
  'fs append': {
    usage: 'fs append NAME [LOCAL]',
    summary: 'append a local file or stdin to a file in HyDFS',
    help: `Without LOCAL, or with -, appends everything from stdin. Large inputs are appended in 2 MiB chunks,
which may be interleaved with appends from other clients.`,
    flags: [...REACH_FLAGS, 'json', 'quiet'],
    words: [1, 2],
    run: append,
  },
  'fs ls': {
    usage: 'fs ls [NAME|PREFIX]',
    summary: 'list files, or show the replicas of one',
    flags: [...REACH_FLAGS, 'json'],
    words: [0, 1],
    run: list,
  },
  'fs store': {
    usage: 'fs store',
    summary: 'list the files that one node stores',
    flags: [...REACH_FLAGS, 'json'],
    words: [0, 0],
    run: store,
  },
  'fs stat': {
    usage: 'fs stat NAME',
    summary: 'show size, file id, writers and replicas of a file',
    flags: [...REACH_FLAGS, 'json'],
    words: [1, 1],
    run: statFile,
  },
  'fs rm': {
    usage: 'fs rm NAME',
    summary: 'remove a file from HyDFS',
    flags: [...REACH_FLAGS, 'json'],
    words: [1, 1],
    run: remove,
  },
};
