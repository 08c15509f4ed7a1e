/**
 * Finds the connector for each URL of a job, checks its options, and records both in the spec as a
 * *tag*. For example, the source `postgres://db/shop/orders?envelope=true&follow=true` becomes:
 *
 *   { file: 'postgres://db/shop/orders', follow: true,
 *     connector: { kind: 'postgres', options: { envelope: true } } }
 */
import * as z from 'zod';
import {
  isTable,
  type JobSpec,
  namesLocalFolder,
  namesPlugin,
  PLUGIN_CONNECTOR,
  refusePassword,
  type SinkSpec,
  type SourceSpec,
  sinkSettings,
  sinkSpecs,
  sourceSettings,
  urlScheme,
  withSinks,
} from '../../job/index.ts';
import type { Connector } from '../connector.ts';
import { invalid } from '../external/errors.ts';
import { folderConnector } from '../parts/folder-connector.ts';
import { pluginConnector } from '../python/plugin-connector.ts';
import { connectors } from '../registry.ts';
import { remedyForOption } from './option-remedies.ts';
import { checkOptions, type Options, refuseUnknown, splitUrl } from './url-options.ts';

type Role = 'source' | 'sink';

/**
 * Tags every URL, and every local folder that is a sink. Settings that files have too, such as
 * `follow`, become fields of the source or sink. Applying it again changes nothing.
 * @throws CONNECTOR_INVALID, URL_PASSWORD
 */
export function tagConnectors(spec: JobSpec): JobSpec {
  const entries = [...spec.sources, ...sinkSpecs(spec)];
  const hasOnlyPaths = entries.every(({ file, connector }) => !urlScheme(file) && !connector);
  if (hasOnlyPaths && !sinkSpecs(spec).some(({ file }) => namesLocalFolder(file))) return spec;
  const sources = spec.sources.map((source) => tagged(source, 'source'));
  const sinks = sinkSpecs(spec).map((sink) => tagged(sink, 'sink'));
  // Several streams and queries may name one table.
  const repeated = sources.find(
    (source, i) =>
      !isDeclaredTable(source) && sources.findIndex(({ file }) => file === source.file) < i,
  );
  if (repeated !== undefined) {
    throw invalid({ url: repeated.file }, 'it is listed twice; list each source once');
  }
  return withSinks({ ...spec, sources }, sinks);
}

/** A plug-in may be a table until it has described itself. */
function isDeclaredTable(source: SourceSpec): boolean {
  const { declaredBy, file, connector } = source;
  const mayBeTable = namesPlugin(file) && connector?.plugin === undefined;
  return declaredBy !== undefined && (mayBeTable || isTable(source));
}

/** For options after the name of an output file, so that one error corrects both their place and their names. */
export function remediesForSinkOptions(output: string): string {
  const known = Object.keys(sinkSettings.shape);
  const names = new URLSearchParams(output.slice(output.lastIndexOf('?'))).keys();
  const clauses = [...names].map((name) => {
    const remedy = known.includes(name) ? undefined : remedyForOption(name, known);
    return remedy === undefined ? '' : `; ${name} is also unknown: ${remedy}`;
  });
  return clauses.join('');
}

export function tagged<Spec extends SourceSpec | SinkSpec>(spec: Spec, role: Role): Spec {
  const scheme = urlScheme(spec.file);
  const isFolder = role === 'sink' && namesLocalFolder(spec.file);
  // `--source` may have put a file in the place of a URL.
  if (scheme === null && !isFolder)
    return spec.connector ? { ...spec, connector: undefined } : spec;
  refusePassword(spec.file);
  const connector = scheme === null ? folderConnector : connectorFor(spec, scheme);
  const declared = connector[role]?.options;
  const text = scheme === null ? spec.file : scheme + spec.file.slice(scheme.length);
  // In HTTP, the parameters that are not ours stay in the URL.
  const isOption = (name: string): boolean =>
    connector.keepsQuery !== true || name in (declared?.shape ?? {}) || name === 'again';
  const { url, options: query } = splitUrl(text, isOption);
  const written = spec.connector?.options ?? {};
  const twice = Object.keys(query).find((name) => Object.hasOwn(written, name));
  if (twice !== undefined) {
    throw invalid({ url }, `the option ${twice} is both in the URL and a key; remove one`);
  }
  const given = { ...written, ...query, ...keyFields(query) };
  const common = role === 'source' ? sourceSettings : sinkSettings;
  const schema = declared ?? uncheckedOptions(without(given, Object.keys(common.shape)));
  const own = Object.keys(schema.shape);
  refuseUnknown(url, given, [schema.shape as z.ZodRawShape, common.shape]);
  const options = checkOptions(url, schema, only(given, own));
  const settings = checkOptions(url, common, without(given, own));
  if (settings.again === 'replace') {
    throw invalid({ url }, 'delivered results are never replaced; remove `again: replace`');
  }
  if (settings.partitionBy !== undefined && 'partitionBy' in spec) {
    throw invalid(
      { url },
      'its partition columns are given twice; remove partitionBy from the URL',
    );
  }
  const isEndless = role === 'source' && connector.source?.isEndless?.(schema.parse(options));
  return {
    ...spec,
    ...only(common.parse(settings), Object.keys(settings)), // without the schema's defaults
    ...(isEndless && { follow: true }),
    file: url,
    connector: { ...spec.connector, kind: connector.kind, options },
  };
}

/**
 * Parses a URL's `keyBy` into a list. Otherwise `0` or `country,city` would pass as one field name.
 */
function keyFields({ keyBy }: Options): Options {
  if (typeof keyBy !== 'string') return {};
  return { keyBy: keyBy.split(',').map((field) => (/^\d+$/.test(field) ? Number(field) : field)) };
}

function only(options: Options, names: readonly string[]): Options {
  return Object.fromEntries(Object.entries(options).filter(([name]) => names.includes(name)));
}

function without(options: Options, names: readonly string[]): Options {
  return Object.fromEntries(Object.entries(options).filter(([name]) => !names.includes(name)));
}

function connectorFor({ connector }: SourceSpec | SinkSpec, scheme: string): Connector {
  const builtIn = connectors.find(({ schemes }) => schemes.includes(scheme));
  return builtIn ?? pluginConnector(connector ?? { kind: PLUGIN_CONNECTOR, options: {} });
}

/** Takes these options as they are, until their plug-in has described itself (`describe-plugins.ts`). */
function uncheckedOptions(options: Options): z.ZodObject {
  const shape = Object.keys(options).map((name) => [name, z.unknown()]);
  return z.strictObject(Object.fromEntries(shape));
}
