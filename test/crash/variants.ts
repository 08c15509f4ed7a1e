/**
 * Programs that differ in a few texts of `src`, bundled into one: each module that some variant changes
 * is there once as it is and once for each text that takes its place, and RAINSTORM_VARIANT says at the
 * start which of them the others import.
 *
 * Nothing in `src` knows of this: no switch, no option, no environment variable.
 */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Plugin } from 'esbuild';
import { projectRoot } from '../helpers/processes.ts';

/** One text of one file of `src`, and what stands there instead. */
export interface Patch {
  readonly file: string;
  readonly from: string;
  readonly to: string;
}

export type Variants = Readonly<Record<string, readonly Patch[]>>;

/** @throws Error when the text is not there exactly once, so that no plant silently stops being one */
export function patched(text: string, { file, from, to }: Patch): string {
  const pieces = text.split(from);
  if (pieces.length === 2) return pieces.join(to);
  throw new Error(`src/${file} has ${pieces.length - 1} times, not once: ${from}`);
}

/** Whether `patched` would accept each of `patches`, in order. */
export function fitsSources(patches: readonly Patch[]): boolean {
  const texts = new Map<string, string>();
  for (const { file, from, to } of patches) {
    const path = join(projectRoot, 'src', file);
    if (!existsSync(path)) return false;
    const pieces = (texts.get(file) ?? readFileSync(path, 'utf8')).split(from);
    if (pieces.length !== 2) return false;
    texts.set(file, pieces.join(to));
  }
  return true;
}

/** For the bundler: one program with `patches`, also of the module that begins it. */
export function patchesPlugin(patches: readonly Patch[]): Plugin {
  const modules = modulesOf({ only: patches });
  return {
    name: 'patches',
    setup(build) {
      build.onLoad({ filter: filterOf(modules) }, ({ path }) => {
        const contents = modules.get(path)?.get('only');
        return contents === undefined ? undefined : { contents, loader: 'ts' };
      });
    },
  };
}

/** For the bundler: all variants, to choose from when the program starts. */
export function variantsPlugin(variants: Variants): Plugin {
  const modules = modulesOf(variants);
  return {
    name: 'variants',
    setup(build) {
      build.onLoad({ filter: filterOf(modules), namespace: 'file' }, ({ path }) => {
        const texts = modules.get(path);
        if (texts === undefined) return undefined;
        return { contents: choice(path, texts), loader: 'ts', resolveDir: dirname(path) };
      });
      build.onResolve({ filter: /^variant:/ }, ({ path }) => ({ path, namespace: 'variant' }));
      build.onLoad({ filter: /.*/, namespace: 'variant' }, ({ path }) => {
        const [, name, file] = /^variant:(.*?):(.*)/.exec(path) ?? [];
        const contents = modules.get(file)?.get(name) ?? '';
        return { contents, loader: 'ts', resolveDir: dirname(file) };
      });
    },
  };
}

/** Matches the changed modules alone: each match costs the bundler a round trip to this process. */
function filterOf(modules: ReadonlyMap<string, unknown>): RegExp {
  const paths = [...modules.keys()].map((path) => path.replace(/[.*+?^${}()|[\]\\]/g, '\\$&'));
  return RegExp(`^(?:${paths.join('|')})$`);
}

/** By path: the text of each variant that changes the module, and under '' what it is without one. */
function modulesOf(variants: Variants): Map<string, Map<string, string>> {
  const modules = new Map<string, Map<string, string>>();
  for (const [name, patches] of Object.entries(variants)) {
    for (const patch of patches) {
      const path = join(projectRoot, 'src', patch.file);
      const texts = modules.get(path) ?? new Map([['', readFileSync(path, 'utf8')]]);
      modules.set(path, texts.set(name, patched(texts.get(name) ?? texts.get('') ?? '', patch)));
    }
  }
  return modules;
}

const EXPORTED =
  /^export (?:async |abstract )*(?:function\*?|class|const|let) (\w+)|^export \{([^}]*)\}/gm;

/** A module that exports what one of the variants does. */
function choice(path: string, texts: ReadonlyMap<string, string>): string {
  const names = [...(texts.get('') ?? '').matchAll(EXPORTED)].flatMap(([, name, list = '']) => {
    const listed = list.split(',').map((each) => each.trim().split(' as ').at(-1) ?? '');
    return name === undefined ? listed.filter((each) => /^\w+$/.test(each)) : [name];
  });
  const moduleByText = new Map<string, string>();
  const loaders = [...texts].map(([name, text]) => {
    if (!moduleByText.has(text)) moduleByText.set(text, `variant:${name}:${path}`);
    return `${JSON.stringify(name)}: () => require(${JSON.stringify(moduleByText.get(text))})`;
  });
  return [
    `const $loaders: any = {${loaders.join(', ')}};`,
    `const $load = $loaders[process.env.RAINSTORM_VARIANT ?? ''] ?? $loaders[''];`,
    `export const { ${names.join(', ')} } = $load();`,
  ].join('\n');
}
