/** Which folder may import which, and through what; and that files form no import cycle. */
import { posix } from 'node:path';
import { matchesIn, type Source, stringAt, type Verdict } from './source.ts';

/** A folder of src imports only folders with a lower number. */
export const layers: Readonly<Record<string, number>> = {
  core: 0,
  wire: 1,
  tuples: 1,
  job: 2,
  kernels: 3,
  records: 3,
  views: 3,
  transport: 3,
  storage: 3,
  operator: 3,
  membership: 4,
  control: 4,
  hydfs: 5,
  upgrade: 6,
  connectors: 7,
  worker: 8,
  leader: 8,
  verify: 9,
  provision: 9,
  api: 10,
  'output-files': 11,
  'job-compiler': 12,
  'job-manager': 13,
  node: 14,
  health: 14,
  page: 15,
  manual: 15,
  cli: 16,
  'main.ts': 17,
};

/**
 * The order within the large folders. A subfolder or file imports only those before it, and files
 * that are not listed have the place of `*`.
 */
export const innerLayers: Readonly<Record<string, string>> = {
  'src/connectors': `* capabilities connector.ts paths locations.ts hydfs open-input.ts open-sink.ts types pipes external changes parquet
    schemas commit-logs text files sets results parts sql aws http kafka postgres python file-tables s3 sqlite registry.ts
    reread-source.ts endpoints lookup reread-logs.ts open-source.ts relocate.ts index.ts`,
  'src/connectors/kafka': '* client source sink topic-rows.ts kafka-connector.ts',
  'src/connectors/postgres': '* client source sink verify refresh postgres-connector.ts',
  'src/job-compiler': 'streams package resolve *',
  'src/job-manager':
    'stored runs update retry savepoints resume accept versions decide inspect execute mirrors *',
  'src/views': '* definition translation keys readers refresh index.ts',
  'src/node': '* identity recovery hosting node.ts reach.ts guests cluster index.ts',
};

const IMPORT = /\bfrom\s*(['"])|\bimport\s*\(?\s*(['"])/g;

/**
 * The imports of files under src go down, and into another folder only through its index.ts. A subfolder of
 * src/upgrade counts as a part of the folder whose name it has.
 */
export function checkLayers(files: readonly Source[]): Verdict {
  const problems: string[] = [];
  let checked = 0;
  for (const source of files) {
    const from = folderOf(source.path);
    if (layers[from] === undefined)
      problems.push(`${source.path}: src/${from} is not in the list of layers`);
    for (const { target, place } of importsOf(source)) {
      checked += 1;
      const problem = problemOf(from, target);
      if (problem !== null) problems.push(`${place}: ${problem}`);
    }
  }
  return { checked, problems };
}

/** Within each folder of `orders`, imports go down, and every subfolder has a place. */
export function checkInnerLayers(files: readonly Source[], orders = innerLayers): Verdict {
  const problems: string[] = [];
  let checked = 0;
  for (const [folder, order] of Object.entries(orders)) {
    const names = order.split(/\s+/);
    const partOf = (path: string): string => path.slice(folder.length + 1).split('/')[0];
    const layerOf = (part: string): number => names.indexOf(names.includes(part) ? part : '*');
    for (const source of files.filter(({ path }) => path.startsWith(`${folder}/`))) {
      const from = partOf(source.path);
      if (!from.endsWith('.ts') && !names.includes(from))
        problems.push(`${source.path}: ${folder}/${from} is not in the list of layers`);
      for (const { target, place } of importsOf(source)) {
        if (!target.startsWith(`${folder}/`)) continue;
        checked += 1;
        const to = partOf(target);
        if (layerOf(to) > layerOf(from)) problems.push(`${place}: ${from} may not import ${to}`);
      }
    }
  }
  return { checked, problems };
}

/**
 * No file imports itself through other files. Type-only and dynamic imports count too: they cannot
 * fail at load time, but neither file can be understood without the other.
 */
export function checkCycles(files: readonly Source[]): Verdict {
  const imports = new Map(files.map((source) => [source.path, importsOf(source)]));
  const problems: string[] = [];
  const visited = new Set<string>();
  const visit = (path: string, importers: readonly string[]): void => {
    if (visited.has(path)) return;
    visited.add(path);
    const chain = [...importers, path];
    for (const { target, place } of imports.get(path) ?? []) {
      const start = chain.indexOf(target);
      if (start < 0) visit(target, chain);
      else problems.push(`${place}: import cycle ${[...chain.slice(start), target].join(' -> ')}`);
    }
  };
  for (const { path } of files) visit(path, []);
  return { checked: files.length, problems };
}

/** The relative imports and re-exports of a file, resolved to paths from the top of the project. */
export function importsOf(source: Source): { readonly target: string; readonly place: string }[] {
  return matchesIn(source, IMPORT).flatMap(({ match, place }) => {
    const specifier = stringAt(source, match.index + match[0].length - 1);
    if (!specifier.startsWith('.')) return [];
    return [{ target: posix.join(posix.dirname(source.path), specifier), place }];
  });
}

function problemOf(from: string, target: string): string | null {
  if (!target.startsWith('src/')) return `imports ${target}, which is not in src`;
  const to = folderOf(target);
  if (to === from) return null;
  if (!(layers[to] < layers[from])) return `${from} may not import ${to}`;
  if (target !== `src/${to}/index.ts`) return `imports ${target} instead of src/${to}/index.ts`;
  return null;
}

function folderOf(path: string): string {
  const [, folder, inner, ...rest] = path.split('/');
  return folder === 'upgrade' && rest.length > 0 ? inner : folder;
}
