/** Translates `[tool.poetry.dependencies]` into standard requirements (PEP 508) and their sources. */
import * as z from 'zod';

export function poetrySchema() {
  const text = z.string().optional();
  const table = z.object({
    version: text,
    extras: z.array(z.string()).default([]),
    optional: z.boolean().default(false),
    markers: text,
    python: text,
    platform: text,
    path: text,
    url: text,
    git: text,
    rev: text,
    tag: text,
    branch: text,
    subdirectory: text,
  });
  const dependency = z.preprocess(
    (one) => (typeof one === 'string' ? { version: one } : one),
    table,
  );
  const alternatives = z.preprocess((value) => [value].flat(), z.array(dependency));
  const source = z.object({ url: text, priority: text, default: z.boolean().optional() });
  return z.object({
    dependencies: z.record(z.string(), alternatives).default({}),
    source: z.array(source).default([]),
  });
}

type Poetry = z.output<ReturnType<typeof poetrySchema>>;
type Dependency = Poetry['dependencies'][string][number];

const COMPARISON = /(\^|~=|~|[<>!=]=|[<>=])?\s*(\d[\w.*+!-]*)/g;

/** Optional dependencies belong to extras, which a job does not install. */
export function poetryRequirements({ dependencies }: Poetry): string[] {
  return Object.entries(dependencies)
    .filter(([name]) => name !== 'python')
    .flatMap(([name, all]) => all.filter((one) => !one.optional).map((one) => textOf(name, one)));
}

/** The dependencies that do not come from an index. */
export function poetrySources({ dependencies }: Poetry): Record<string, Dependency> {
  return Object.fromEntries(
    Object.entries(dependencies).flatMap(([name, all]) =>
      all.filter(({ path, url, git }) => path ?? url ?? git).map((one) => [name, one]),
    ),
  );
}

/** Poetry does not use PyPI beside a primary source, unless PyPI is listed too, which has no URL. */
export function poetryIndexes({ source }: Poetry): { url: string; default: boolean }[] {
  const hasPypi = source.some(({ url }) => url === undefined);
  const main = source.find(({ priority = 'primary' }) => ['primary', 'default'].includes(priority));
  return source.flatMap((one) =>
    one.url === undefined ? [] : [{ url: one.url, default: one === main && !hasPypi }],
  );
}

function textOf(name: string, { version, extras, markers, python, platform }: Dependency): string {
  // A requirement cannot express `||`, so it takes the last range. The lock file decides if there is one.
  const ranges = rangesOf(version ?? '');
  const versions = (ranges.at(-1) ?? []).map((comparison) => comparison.join('')).join(',');
  const conditions = [
    markers,
    python && pythonMarker(python),
    platform && `sys_platform == '${platform}'`,
  ].filter(Boolean);
  const marker = conditions.map((condition) => `(${condition})`).join(' and ');
  return `${name}${extras.length > 0 ? `[${extras.join(',')}]` : ''}${versions}${marker && `; ${marker}`}`;
}

function pythonMarker(constraint: string): string {
  const comparisonOf = ([operator, version]: readonly string[]): string =>
    `python_${version.split('.').length > 2 ? 'full_' : ''}version ${operator} '${version}'`;
  return rangesOf(constraint)
    .map((range) => range.map(comparisonOf).join(' and '))
    .join(' or ');
}

/** The alternatives of a constraint, each a list of operators with their versions. */
function rangesOf(constraint: string): string[][][] {
  return constraint.split(/\|\|?/).map((range) =>
    [...range.matchAll(COMPARISON)].flatMap(([, operator = '=', version]) => {
      if (operator !== '^' && operator !== '~')
        return [[operator === '=' ? '==' : operator, version]];
      const parts = (/^[\d.]*\d/.exec(version)?.[0] ?? '').split('.').map(Number);
      const kept = operator === '~' ? 1 : parts.findIndex((part) => part !== 0);
      const last = kept === -1 ? parts.length - 1 : Math.min(kept, parts.length - 1);
      return [
        ['>=', version],
        ['<', [...parts.slice(0, last), parts[last] + 1].join('.')],
      ];
    }),
  );
}
