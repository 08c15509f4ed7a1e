/**
 * Separates what a source or sink *is* from its *access*: the address and the options with which it
 * is reached. A connector declares that split with `identity`. Pure.
 *
 *   kafka://a:9092,b:9092/sales?tls=true&start=latest
 *   `------ address -----'`----'
 *                        subject      tls is access; start is not
 *
 * Equal subjects only make two URLs candidates. Whether they lead to the same data is for the server
 * to say (`recognize` in `check-connectors.ts`).
 */
import { isFault } from '../../core/index.ts';
import {
  canonicalJson,
  FOLDER_CONNECTOR,
  isQuery,
  type JobSpec,
  type SinkSpec,
  type SourceSpec,
  type StageSpec,
  sinkSpecs,
  urlScheme,
  withSinks,
} from '../../job/index.ts';
import type { Connector } from '../connector.ts';
import { connectors } from '../registry.ts';
import { connectorOf } from './endpoints.ts';
import { type Options, splitUrl } from './url-options.ts';

export type EndpointRole = 'source' | 'sink';
type Endpoint = SourceSpec | SinkSpec;

const URL_IN_TEXT = /\b\w+:\/\/[^\s'"]+/g;
const URL_WITHOUT_PATH = /^\w+:\/\/[^/?]+$/;

/** A key that is equal for two sources or sinks that may be one at two addresses. */
export function subjectOf(endpoint: Endpoint): string {
  return subjectOfUrl(endpoint.file);
}

/** The same for a URL, which may have options. A URL without an `identity` is its own subject. */
export function subjectOfUrl(url: string): string {
  const connector = connectorOfUrl(url);
  const subject = connector?.identity?.split(splitUrl(url, () => true).url).subject;
  return subject === undefined ? url : `${connector?.kind}://${subject}`;
}

/** Whether a source or sink of the job can be given another address. */
export function hasMovableEndpoints(spec: JobSpec): boolean {
  const endpoints = [...spec.sources, ...sinkSpecs(spec)];
  return endpoints.some(({ file }) => connectorOfUrl(file)?.identity !== undefined);
}

/** All that chooses the server and the role. After it has changed, the server must be asked again. */
export function addressOf(endpoint: Endpoint): string {
  const identity = connectorOf(endpoint)?.identity;
  if (identity === undefined) return '';
  const { chosen } = splitOptions(endpoint.connector?.options ?? {}, identity.addressOptions);
  const { address } = identity.split(endpoint.file);
  return canonicalJson([address.slice(address.indexOf('://')), chosen]);
}

/** The options with which the server may refuse a connection. */
export function loginOf(endpoint: Endpoint): string {
  const names = connectorOf(endpoint)?.identity?.loginOptions;
  return canonicalJson(splitOptions(endpoint.connector?.options ?? {}, names).chosen);
}

/** `url` with the address and the options of `other`. */
export function atAddressOf(url: string, other: string): string {
  const identity = connectorOfUrl(other)?.identity;
  if (identity === undefined) return url;
  const [own, base] = [url, other].map((text) => splitUrl(text, () => true).url);
  return identity.split(base).address + identity.split(own).subject + other.slice(base.length);
}

/** `stored` with the access of `edited`. It is `stored` itself if that has not changed. */
export function withAccessOf<Spec extends Endpoint>(
  role: EndpointRole,
  stored: Spec,
  edited: Endpoint,
): Spec {
  const { connector, file } = stored;
  if (connector === undefined || edited.connector === undefined) return stored;
  const both = [connector.options, edited.connector.options];
  // To add or remove the option `registry` is more than to change its member `registry.url`.
  const names = accessOptions(connectorOf(stored), role).filter((name) => {
    const [option, member] = name.split('.');
    return member === undefined || both.every((options) => option in options);
  });
  const before = splitOptions(connector.options, names);
  const { chosen } = splitOptions(edited.connector.options, names);
  if (file === edited.file && canonicalJson(chosen) === canonicalJson(before.chosen)) return stored;
  const urls = new Set([...(connector.formerUrls ?? []), file]);
  urls.delete(edited.file);
  const options = joinOptions(before.others, chosen);
  const former = urls.size > 0 && { formerUrls: [...urls] };
  return { ...stored, file: edited.file, connector: { ...connector, options, ...former } };
}

/** A written job without the access in its URLs, for comparison. A query has URLs in its arguments and variables too. */
export function withoutAccess(spec: JobSpec): JobSpec {
  const stages = spec.stages.map((stage) =>
    isQuery(stage.run) ? queryWithoutAccess(stage) : stage,
  );
  const paths = Object.entries(spec.sourcePaths ?? {});
  const sourcePaths = Object.fromEntries(
    paths.map(([name, path]) => [name, urlWithoutAccess(path)]),
  );
  const sources = spec.sources.map((source) => endpointWithoutAccess('source', source));
  const sinks = sinkSpecs(spec).map((sink) => endpointWithoutAccess('sink', sink));
  return withSinks({ ...spec, stages, sources, ...(spec.sourcePaths && { sourcePaths }) }, sinks);
}

/** @param names of options, or of their members, such as `registry.user` */
export function splitOptions(
  options: Readonly<Options>,
  names: readonly string[] = [],
): { readonly chosen: Options; readonly others: Options } {
  const chosen: Options = {};
  const others: Options = {};
  for (const [name, value] of Object.entries(options)) {
    const members = names.flatMap((each) =>
      each.startsWith(`${name}.`) ? each.slice(name.length + 1) : [],
    );
    if (names.includes(name)) chosen[name] = value;
    else if (members.length === 0 || !isMap(value)) others[name] = value;
    else ({ chosen: chosen[name], others: others[name] } = splitOptions(value, members));
  }
  return { chosen, others };
}

function joinOptions(others: Options, chosen: Options): Options {
  const joined = { ...others };
  for (const [name, value] of Object.entries(chosen)) {
    const other = others[name];
    if (isMap(other) && isMap(value)) joined[name] = { ...other, ...value };
    else joined[name] = value;
  }
  return joined;
}

function isMap(value: unknown): value is Options {
  return typeof value === 'object' && value !== null;
}

function connectorOfUrl(url: string): Connector | null {
  const scheme = urlScheme(url) ?? '';
  return connectors.find(({ schemes }) => schemes.includes(scheme)) ?? null;
}

function accessOptions(connector: Connector | null, role: EndpointRole): readonly string[] {
  if (connector?.identity === undefined) return connector?.[role]?.consentOptions ?? [];
  return [
    ...(connector.identity.addressOptions ?? []),
    ...(connector[role]?.editableOptions ?? []),
  ];
}

function endpointWithoutAccess<Spec extends Endpoint>(role: EndpointRole, endpoint: Spec): Spec {
  const { connector, file } = endpoint;
  if (connector === undefined) return endpoint;
  const known = connector.kind === FOLDER_CONNECTOR ? connectorOf(endpoint) : connectorOfUrl(file);
  const { others } = splitOptions(connector.options, accessOptions(known, role));
  return { ...endpoint, file: subjectOf(endpoint), connector: { ...connector, options: others } };
}

function queryWithoutAccess(stage: StageSpec): StageSpec {
  return { ...withUnaddressedVariables(stage), args: stage.args.map(textWithoutAccess) };
}

/** The stage without the access in the URLs that its variables hold. */
export function withUnaddressedVariables(stage: StageSpec): StageSpec {
  const variables = Object.entries(stage.env).map(([name, value]) => [
    name,
    // A URL that ends with its hosts would have them as its subject.
    textWithoutAccess(URL_WITHOUT_PATH.test(value) ? `${value}/` : value),
  ]);
  return { ...stage, env: Object.fromEntries(variables) };
}

/** Text, such as a script, without the access in the URLs that it spells out. */
export function textWithoutAccess(text: string): string {
  return text.replace(URL_IN_TEXT, urlWithoutAccess);
}

/** Text does not show whether a URL is a source or a sink. */
function urlWithoutAccess(url: string): string {
  const connector = connectorOfUrl(url);
  if (connector?.identity === undefined) return url;
  const names = [...accessOptions(connector, 'source'), ...accessOptions(connector, 'sink')];
  try {
    const { others } = splitOptions(splitUrl(url, () => true).options, names);
    return subjectOfUrl(url) + canonicalJson(others);
  } catch (error) {
    if (!isFault(error, 'CONNECTOR_INVALID')) throw error;
    return url; // the job reports it when it reads that URL
  }
}
