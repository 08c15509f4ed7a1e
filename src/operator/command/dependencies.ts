/**
 * Finds the Python packages that a job declares, in a form that both pip and uv can install.
 *
 * The first of these that exists is used:
 *
 * 1. The script's inline metadata (PEP 723), a TOML block in comments after `# /// script`.
 * 2. `dependencies` under `[tool.rainstorm]` in the project's `pyproject.toml`.
 * 3. The project's own dependencies, in the standard table or in that of setuptools or Poetry. A
 *    lock file pins their versions.
 */
import { existsSync, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { basename, dirname, isAbsolute, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as z from 'zod';
import { fault, reasonOf } from '../../core/index.ts';
import { loadedFiles } from './loaded-files.ts';
import { poetryIndexes, poetryRequirements, poetrySchema, poetrySources } from './poetry.ts';
import { PROJECT_FILE } from './project.ts';

/** Captures the comment lines between `# /// script` and `# ///`. */
const SCRIPT_BLOCK = /^\ufeff?# \/\/\/ script\r?\n((?:#(?: .*)?\r?\n)*?)# \/\/\/\r?$/m;
/** A name, its extras, and an environment marker (PEP 508). */
const REQUIREMENT = /^\s*([a-z0-9][\w.-]*)\s*(\[[^\]]*\])?[^;]*(;.*)?$/is;

export interface Dependencies {
  /** The declaring file, for messages. */
  readonly name: string;
  /** What relative paths start from. */
  readonly folder: string;
  readonly packages: readonly string[];
  /** The versions of `uv.lock` or `poetry.lock`. */
  readonly constraints: readonly string[];
  /** Options that pip and uv share. */
  readonly options: readonly string[];
  /** The files and folders that the installer reads, relative to `folder`. */
  readonly paths: readonly string[];
}

function metadataSchema() {
  const text = z.string().optional();
  const texts = z.array(z.string());
  const source = z.object({
    path: text,
    url: text,
    git: text,
    rev: text,
    tag: text,
    branch: text,
    subdirectory: text,
  });
  const uv = z.object({
    'find-links': texts.default([]),
    'no-index': z.boolean().default(false),
    'index-url': text,
    'extra-index-url': texts.default([]),
    index: z
      .array(z.object({ url: z.string(), default: z.boolean().optional() }).loose())
      .default([]),
    sources: z.record(z.string(), source.catch({})).default({}),
  });
  const rainstorm = z.strictObject({
    include: texts.default([]),
    exclude: texts.default([]),
    dependencies: texts.optional(),
  });
  const files = z.object({ file: z.union([z.string(), texts]) });
  const setuptools = z.object({ dynamic: z.object({ dependencies: files.optional() }).optional() });
  return z.object({
    dependencies: texts.default([]),
    project: z.object({ dependencies: texts.optional() }).prefault({}),
    tool: z
      .object({
        uv: uv.prefault({}),
        rainstorm: rainstorm.prefault({}),
        setuptools: setuptools.prefault({}),
        poetry: poetrySchema().prefault({}),
      })
      .prefault({}),
  });
}

type Metadata = z.output<ReturnType<typeof metadataSchema>>;
type UvSettings = Metadata['tool']['uv'];

/** Parses and validates `text`, or else the contents of `file`. @throws PROJECT_INVALID */
async function parseToml<T>(file: string, schema: z.ZodType<T>, text?: string): Promise<T> {
  const { parse } = await import('smol-toml');
  let value: unknown;
  try {
    value = parse((text ?? (await readFile(file, 'utf8'))).replace(/^\ufeff/, ''));
  } catch (error) {
    const line = (error as { line?: number }).line;
    const problem = reasonOf(error).split('\n')[0] + (line === undefined ? '' : ` in line ${line}`);
    throw fault('PROJECT_INVALID', { file, problem }, error);
  }
  const result = schema.safeParse(value);
  if (result.success) return result.data;
  const [{ path, message }] = result.error.issues;
  throw fault('PROJECT_INVALID', { file, problem: `${path.join('.')}: ${message}` });
}

/** The `[tool.rainstorm]` table of a project. @throws PROJECT_INVALID */
export async function projectSettings(root: string): Promise<Metadata['tool']['rainstorm']> {
  return (await parseToml(join(root, PROJECT_FILE), metadataSchema())).tool.rainstorm;
}

/** This is synchronous, so that no other work of a starting node delays the job's Python process. */
export function hasScriptBlock(script: string): boolean {
  return filesWithBlock(script).length > 0;
}

/** A `.sql` file has the block of a file that it loads. */
function filesWithBlock(script: string): string[] {
  const files = [script, ...loadedFiles(script)];
  return files.filter((file) => SCRIPT_BLOCK.test(readFileSync(file, 'utf8')));
}

/**
 * The dependencies in the block of `script`, or else those of the project at `root`; null if there
 * are none.
 * @throws PROJECT_INVALID
 */
export async function declaredDependencies(
  script: string,
  root: string | null,
): Promise<Dependencies | null> {
  const [holder = script, other] = filesWithBlock(script);
  if (other !== undefined) {
    const problem = `${basename(holder)} declares the job's dependencies too, so list them all there`;
    throw fault('PROJECT_INVALID', { file: other, problem });
  }
  const block = SCRIPT_BLOCK.exec(await readFile(holder, 'utf8'))?.[1];
  if (block !== undefined) {
    const toml = block.replace(/^# ?/gm, '');
    const { dependencies, tool } = await parseToml(holder, metadataSchema(), toml);
    return toDependencies(holder, dependencies, tool.uv);
  }
  if (root === null) return null;
  const file = join(root, PROJECT_FILE);
  const { project, tool } = await parseToml(file, metadataSchema());
  const jobPackages = tool.rainstorm.dependencies;
  const uv = {
    ...tool.uv,
    index: [...tool.uv.index, ...poetryIndexes(tool.poetry)],
    sources: { ...poetrySources(tool.poetry), ...tool.uv.sources },
  };
  if (jobPackages !== undefined) return toDependencies(file, jobPackages, { ...uv, sources: {} });
  const requirementFiles = [tool.setuptools.dynamic?.dependencies?.file ?? []].flat();
  const listed = await Promise.all(
    requirementFiles.map((list) => requirementLines(join(root, list))),
  );
  const declared = project.dependencies ?? [...listed.flat(), ...poetryRequirements(tool.poetry)];
  const found = toDependencies(file, declared, uv);
  if (found === null) return null;
  return {
    ...found,
    constraints: await lockedVersions(root),
    paths: [...found.paths, ...requirementFiles],
  };
}

/** The lines of a requirements file, without comments and blank lines. */
async function requirementLines(file: string): Promise<string[]> {
  const text = await readFile(file, 'utf8').catch((error: unknown) => {
    throw fault('PROJECT_INVALID', { file, problem: reasonOf(error) }, error);
  });
  const lines = text.split('\n').map((line) => line.replace(/(?:^|\s)#.*/s, '').trim());
  return lines.filter((line) => line !== '');
}

/** A package that is locked at several versions, for different platforms, is left to the installer. */
async function lockedVersions(root: string): Promise<string[]> {
  const file = ['uv.lock', 'poetry.lock'].map((name) => join(root, name)).find(existsSync);
  if (file === undefined) return [];
  // Poetry gives no source for PyPI, and calls any other index `legacy`.
  const source = z
    .object({ registry: z.string().optional(), type: z.string().optional() })
    .default({ type: 'legacy' });
  const locked = z.object({ name: z.string(), version: z.string().optional(), source });
  const { package: all } = await parseToml(
    file,
    z.object({ package: z.array(locked).default([]) }),
  );
  return all
    .filter(({ source }) => source.registry !== undefined || source.type === 'legacy')
    .filter(({ name }) => all.filter((other) => other.name === name).length === 1)
    .map(({ name, version }) => `${name}==${version}`);
}

/** Rewrites each requirement that has an entry in `uv.sources` as `name @ url`, which pip knows. */
function toDependencies(
  file: string,
  declared: readonly string[],
  uv: UvSettings,
): Dependencies | null {
  const folder = dirname(file);
  const paths = [...uv['find-links']];
  const invalid = (problem: string): Error => fault('PROJECT_INVALID', { file, problem });
  const packages = declared.flatMap((requirement) => {
    const [, name, extras = '', marker = ''] = REQUIREMENT.exec(requirement) ?? [];
    if (name === undefined) throw invalid(`'${requirement}' is not a requirement`);
    if (normalized(name) === 'rainstorm') return []; // the engine provides its own version
    const entry = Object.entries(uv.sources).find(([key]) => normalized(key) === normalized(name));
    if (entry === undefined) return [requirement];
    const [, source] = entry;
    const { path } = source;
    if (path !== undefined) paths.push(path);
    const url = path === undefined ? urlOf(source) : pathToFileURL(resolve(folder, path)).href;
    if (url !== null) return [`${name}${extras} @ ${url} ${marker}`.trim()];
    throw invalid(
      `the source of ${name} is not a path, URL or git repository; list the job's packages as \`dependencies\` under [tool.rainstorm]`,
    );
  });
  if (packages.length === 0) return null;
  return {
    name: basename(file),
    folder,
    packages,
    constraints: [],
    options: indexOptions(uv),
    paths: paths.filter((path) => !isAbsolute(path) && !path.includes('://')),
  };
}

function urlOf(source: UvSettings['sources'][string]): string | null {
  const { url, git, rev, tag, branch, subdirectory } = source;
  const reference = rev ?? tag ?? branch;
  const suffix = reference ? `@${reference}` : '';
  const base = git === undefined ? url : `git+${git}${suffix}`;
  if (base === undefined) return null;
  return subdirectory === undefined ? base : `${base}#subdirectory=${subdirectory}`;
}

function indexOptions(uv: UvSettings): string[] {
  const links = uv['find-links'].map((link) => `--find-links=${link}`);
  if (uv['no-index']) return [...links, '--no-index'];
  const main = uv.index.find((index) => index.default)?.url ?? uv['index-url'];
  const others = uv.index.filter((index) => !index.default && !index.explicit);
  const extra = [...others.map(({ url }) => url), ...uv['extra-index-url']];
  return [
    ...links,
    ...(main === undefined ? [] : [`--index-url=${main}`]),
    ...extra.map((url) => `--extra-index-url=${url}`),
  ];
}

/** The form in which package names are compared (PEP 503). */
function normalized(name: string): string {
  return name.toLowerCase().replaceAll(/[-_.]+/g, '-');
}
