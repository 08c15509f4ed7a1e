/** The sources of the combinations. Each has the columns `k` and `v`, and takes rows as `k,v`. */
import { renameSync } from 'node:fs';
import type { Folder } from './folder.ts';
import type { Servers } from './servers.ts';

export const HEADER = 'k,v\n';
/** Holds what is piped to each run. */
export const PIPED = 'piped.txt';

export interface Source {
  readonly url: string;
  readonly isFollowed: boolean;
  add(...rows: string[]): Promise<void>;
  /** Deletes the rows that a running job has read. `readMore` adds a row, and waits for its result. */
  lose?(readMore: () => Promise<void>): Promise<void>;
}

export async function openSource(name: string, folder: Folder, servers: Servers): Promise<Source> {
  if (name === 'postgres') return tableSource(servers);
  if (name === 'kafka' || name === 'kafka-gone') return topicSource(servers, name === 'kafka-gone');
  const file = name === 'stdin' ? PIPED : 'in.csv';
  folder.write(file, HEADER);
  const add = async (...rows: string[]) => folder.append(file, `${rows.join('\n')}\n`);
  if (name === 'stdin') return { url: '-', isFollowed: false, add };
  if (name === 'bounded') return { url: file, isFollowed: false, add };
  if (name === 'followed') return { url: file, isFollowed: true, add };
  if (name !== 'gone') throw new Error(`unknown source ${name}`);
  const lose = async (readMore: () => Promise<void>) => {
    renameSync(folder.path(file), folder.path('in.csv.1'));
    folder.write(file, HEADER);
    await readMore();
    folder.delete('in.csv.1');
  };
  return { url: file, isFollowed: true, add, lose };
}

async function tableSource(servers: Servers): Promise<Source> {
  const { name, server } = await servers.table();
  const add = async (...rows: string[]) => {
    await server.sql(`INSERT INTO ${name} (k, v) VALUES (${rows.join('), (')})`);
  };
  return { url: server.url(name), isFollowed: true, add };
}

async function topicSource(servers: Servers, losesRows: boolean): Promise<Source> {
  const { url, name, client } = await servers.topic();
  const add = (...rows: string[]) => client.produce(name, rows.map(messageOf));
  const lose = async (readMore: () => Promise<void>) => {
    const { length } = await client.values(name);
    await readMore();
    await client.call('truncate', name, 0, length);
  };
  return { url, isFollowed: true, add, ...(losesRows && { lose }) };
}

function messageOf(row: string): { value: string } {
  const [k, v] = row.split(',').map(Number);
  return { value: JSON.stringify({ k, v }) };
}
