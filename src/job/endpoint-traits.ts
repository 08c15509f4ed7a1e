/**
 * The *traits* of a source or sink: what it can do. Code outside a connector's folder asks for a
 * trait, and never for the name of a product (`test/helpers/tidy/products.ts`).
 *
 * T1. The traits of a built-in connector follow from its URL's scheme, and are never stored. A
 *     later release may therefore correct them.
 * T2. The traits of a plug-in are stored with its source or sink, since a node may lack the
 *     plug-in. Only those that differ from `DEFAULT_TRAITS` need be, so no default may change.
 * T3. The Python package has a copy of this table, which `npm run traits` writes.
 */
import * as z from 'zod';

const traits = z.strictObject({
  /**
   * `messages`: a topic. `rows`: a table. `requests`: an HTTP endpoint. `calls`: a function in
   * the job's own Python file.
   */
  holds: z.enum(['files', 'messages', 'rows', 'requests', 'calls', 'other']),
  /**
   * `schema`: its messages may have a schema. `loose`: its columns declare types, but a value may
   * have another. `enforced`: the declared types and key hold for every row.
   */
  types: z.enum(['none', 'schema', 'loose', 'enforced']),
  /**
   * How a source reports updates and deletions. `events`: if followed, as change events with the
   * old and the new row. `tombstones`: as later messages with the same key.
   */
  changes: z.enum(['none', 'events', 'tombstones']),
  /** A sink replaces and deletes results by key, so it can hold the results of a changing query. */
  upserts: z.boolean(),
  /** A sink without a key can delete one of several equal rows. */
  allowsEqualRows: z.boolean(),
  /** A source that is not followed may be read a second time without being asked. */
  isRepeatable: z.boolean(),
  /** A source may have more records later. */
  canFollow: z.boolean(),
  /** It is on one machine, where its task must stay. */
  isLocal: z.boolean(),
  /** Its server can say what it is, so an edit may change the address in its URL. */
  hasIdentity: z.boolean(),
  /** A source commits its progress to a consumer group, unless its URL has `group=false`. */
  hasGroups: z.boolean(),
  /** The engine can follow its views, and can have its server refresh one into a table. */
  hasViews: z.boolean(),
  /** The engine itself writes its change events, so their text has one exact layout. */
  hasExactEvents: z.boolean(),
  /** It has arrays, whose bounds a list cannot express. */
  hasArrays: z.boolean(),
  /** It compares a key of JSON by value, and tells JSON's null from NULL. */
  comparesJson: z.boolean(),
  /** A sink takes rows in the text format of `COPY`. */
  takesCopy: z.boolean(),
  /** A table takes the rows that a query appends as Parquet row groups. */
  takesRowGroups: z.boolean(),
  /** The SQL dialect that its users may expect of a query. */
  dialect: z.enum(['postgres']).nullable(),
});

export type Traits = Readonly<z.infer<typeof traits>>;

/** The schema of a plug-in's stored traits (T2). */
export const storedTraits = traits.partial();
export type StoredTraits = Readonly<z.infer<typeof storedTraits>>;

/** Those of an unknown scheme, and of a plug-in that declares none. */
export const DEFAULT_TRAITS: Traits = {
  holds: 'other',
  types: 'none',
  changes: 'none',
  upserts: false,
  allowsEqualRows: false,
  isRepeatable: false,
  canFollow: true,
  isLocal: false,
  hasIdentity: false,
  hasGroups: false,
  hasViews: false,
  hasExactEvents: false,
  hasArrays: false,
  comparesJson: false,
  takesCopy: false,
  takesRowGroups: false,
  dialect: null,
};

export interface BuiltIn {
  /** The schemes of its URLs, without the colon. */
  readonly schemes: readonly string[];
  readonly traits: Partial<Traits>;
}

const FILES = { holds: 'files', isRepeatable: true } as const;
const FILE_TABLE = {
  holds: 'rows',
  types: 'enforced',
  changes: 'events',
  isRepeatable: true,
} as const;

/** By the `kind` of each connector. `file` stands for whatever has none. */
export const BUILT_IN = {
  file: { schemes: [], traits: FILES },
  folder: { schemes: [], traits: FILES },
  s3: { schemes: ['s3'], traits: FILES },
  http: {
    schemes: ['http', 'https'],
    traits: { holds: 'requests', isRepeatable: true },
  },
  kafka: {
    schemes: ['kafka'],
    traits: {
      holds: 'messages',
      types: 'schema',
      changes: 'tombstones',
      upserts: true,
      isRepeatable: true,
      hasIdentity: true,
      hasGroups: true,
    },
  },
  postgres: {
    schemes: ['postgres', 'postgresql'],
    traits: {
      holds: 'rows',
      types: 'enforced',
      changes: 'events',
      upserts: true,
      allowsEqualRows: true,
      isRepeatable: true,
      hasIdentity: true,
      hasViews: true,
      hasExactEvents: true,
      hasArrays: true,
      comparesJson: true,
      takesCopy: true,
      dialect: 'postgres',
    },
  },
  sqlite: {
    schemes: ['sqlite'],
    traits: {
      holds: 'rows',
      types: 'loose',
      upserts: true,
      isRepeatable: true,
      canFollow: false,
      isLocal: true,
    },
  },
  files: { schemes: ['files'], traits: { ...FILE_TABLE, isLocal: true } },
  objects: { schemes: ['files+s3'], traits: FILE_TABLE },
  python: { schemes: ['python'], traits: { holds: 'calls' } },
} as const satisfies Record<string, BuiltIn>;

/** The `format` that a schema file gives a table with loose types. */
export const LOOSE_TABLE_FORMAT = 'sqlite';

const OF_PATH: Traits = { ...DEFAULT_TRAITS, ...BUILT_IN.file.traits };
const BY_SCHEME = new Map<string, Traits>(
  Object.values<BuiltIn>(BUILT_IN).flatMap(({ schemes, traits }) =>
    schemes.map((scheme) => [scheme, { ...DEFAULT_TRAITS, ...traits }]),
  ),
);

const SCHEME = /^(?!hydfs:)([a-z][a-z0-9+.-]*):(\/\/)?/i;

/**
 * The scheme of a connector's URL in lower case; null for any other location. `scheme://` starts a URL, and so does
 * `scheme:` alone if the connector is local, and therefore has no host.
 */
export function urlScheme(text: string): string | null {
  const [, written, slashes] = SCHEME.exec(text) ?? [];
  if (written === undefined) return null;
  const scheme = written.toLowerCase();
  return slashes !== undefined || BY_SCHEME.get(scheme)?.isLocal ? scheme : null;
}

/** A source or a sink, or only its path or URL. A plug-in's URL alone has the default traits. */
export type HasTraits =
  | string
  | {
      readonly file: string;
      readonly connector?: { readonly traits?: StoredTraits | undefined } | undefined;
    };

export function traitsOf(endpoint: HasTraits): Traits {
  if (typeof endpoint !== 'string') {
    const stored = endpoint.connector?.traits;
    if (stored === undefined) return traitsOf(endpoint.file);
    const declared = Object.entries(stored).filter(([, value]) => value !== undefined);
    return { ...DEFAULT_TRAITS, ...Object.fromEntries(declared) };
  }
  const scheme = urlScheme(endpoint);
  return scheme === null ? OF_PATH : (BY_SCHEME.get(scheme) ?? DEFAULT_TRAITS);
}

/** Whether a source may have dropped what it has delivered, so that a new job cannot begin where an earlier one did. */
export function forgetsRecords(source: HasTraits): boolean {
  const { holds, isRepeatable } = traitsOf(source);
  return !isRepeatable && (holds === 'messages' || holds === 'rows');
}

/** Whether it is a table. The `columns` of such a sink select fields without implying CSV. */
export function isTable(endpoint: HasTraits): boolean {
  return traitsOf(endpoint).holds === 'rows';
}
