/**
 * Parses YAML into a plain value, and maps each key path of that value back to a line and column, for error
 * messages. This is the only file that uses the `yaml` library.
 */
import {
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  type Pair,
  parseDocument,
  stringify,
  visit,
  type YAMLMap,
} from 'yaml';
import { reasonOf } from '../core/index.ts';
import type { KeyPath } from './job-problems.ts';

/** How often anchors may be used in all; more is taken for an attack or an accident. */
const ALIASES_MAX = 100;

export interface Place {
  readonly line: number;
  readonly column: number;
}

export interface YamlMistake extends Place {
  readonly says: string;
}

/** A text that was read as YAML. */
export interface YamlText {
  /** True when the text is not YAML and `value` means nothing. */
  readonly broken: boolean;
  readonly mistakes: readonly YamlMistake[];
  readonly value: unknown;
  /** A scalar as it is spelled in the text, such as `1.10` for 1.1. Null if `path` has no scalar. */
  textOf(path: KeyPath): string | null;
  /** The position of the value at `path`, or of its `key`. For a missing one, that of the nearest ancestor. */
  placeOf(path: KeyPath, key?: string): Place;
  /** The keys of the map at `path` in their written order, which `value` loses for those that look like numbers. */
  keysOf(path: KeyPath): string[];
}

/** A scalar or a list as YAML on one line. Only a string that is not a plain name gets quotes. */
export function yamlValue(value: string | number | boolean | readonly string[]): string {
  if (typeof value === 'object') return `[${value.map(yamlValue).join(', ')}]`;
  if (typeof value !== 'string') return String(value);
  if (/\p{C}/u.test(value)) return JSON.stringify(value);
  const isPlain = /^[\p{L}_][\p{L}\w-]*$/u.test(value) && stringify(value).trimEnd() === value;
  return isPlain ? value : `'${value.replaceAll("'", "''")}'`;
}

/** Reads `text` as one YAML 1.2 document; never throws for what is written in it. */
export function openYaml(text: string, ifEmpty = EMPTY): YamlText {
  const lines = new LineCounter();
  const placeAt = (offset: number): Place => {
    const { line, col } = lines.linePos(offset);
    return { line: Math.max(1, line), column: Math.max(1, col) };
  };
  const broken = (mistakes: YamlMistake[]): YamlText => {
    const nowhere = { textOf: () => null, placeOf: () => placeAt(0), keysOf: () => [] };
    return { broken: true, mistakes, value: null, ...nowhere };
  };
  try {
    const document = read(text, lines);
    const errors = [...document.errors, ...document.warnings];
    if (errors.length > 0) {
      const all = errors.map((e) => ({ ...placeAt(e.pos[0]), says: plainWords(e) }));
      const found = all.filter(({ says }, i) => says !== all[i - 1]?.says);
      const deep = found.find(({ says }) => says === TOO_DEEP); // it causes the other errors
      return broken(deep === undefined ? found : [deep]);
    }
    const aliases = aliasMistakes(document, placeAt);
    if (aliases.length > 0) return broken(aliases);
    const { contents } = document;
    const empty = contents === null || (isScalar(contents) && contents.value === null);
    if (empty) return broken([{ ...placeAt(0), says: ifEmpty }]);
    const value: unknown = document.toJS({ maxAliasCount: ALIASES_MAX });
    const placeOf = (path: KeyPath, key?: string): Place => placeAt(offsetOf(document, path, key));
    const textOf = (path: KeyPath): string | null => sourceOf(document, path);
    const keysOf = (path: KeyPath): string[] => {
      const map = nodeAt(document, path);
      return isMap(map) ? [...pairsOf(map).keys()].map(String) : [];
    };
    const mistakes = repeatedKeys(document, placeAt);
    return { broken: false, mistakes, value, textOf, placeOf, keysOf };
  } catch (error) {
    return broken([
      { line: 1, column: 1, says: plainWords({ code: '', message: reasonOf(error) }) },
    ]);
  }
}

/** The parser's error codes that usually mean wrong indentation. */
const INDENTED: ReadonlySet<string> = new Set(['BLOCK_AS_IMPLICIT_KEY', 'MULTILINE_IMPLICIT_KEY']);
const TOO_DEEP = 'the YAML is nested too deeply';
const EMPTY = 'the file is empty; a job needs at least the keys sources, stages and sink';

function read(text: string, lineCounter: LineCounter): Document.Parsed {
  return parseDocument(text, {
    lineCounter,
    prettyErrors: false,
    uniqueKeys: false,
    stringKeys: true,
    logLevel: 'error',
    version: '1.2',
  });
}

function plainWords(error: { code: string; message: string }): string {
  if (/call stack|stack overflow/i.test(error.message)) return TOO_DEEP;
  if (error.code === 'TAB_AS_INDENT') return 'YAML does not allow tabs for indentation; use spaces';
  if (error.code === 'MULTIPLE_DOCS') return "a second YAML document starts here; remove the '---'";
  if (error.code === 'TAG_RESOLVE_FAILED') return `${error.message}; remove the tag`;
  if (error.code === 'NON_STRING_KEY') return 'a key must be a string';
  if (INDENTED.has(error.code)) {
    return 'invalid indentation; align the keys of a map, and quote any string that contains `: `';
  }
  if (error.code === 'BAD_SCALAR_START') return `${error.message}; put the value in quotes`;
  return `invalid YAML: ${error.message}`;
}

/** Reports aliases without an anchor, and more aliases than `ALIASES_MAX`. */
function aliasMistakes(document: Document.Parsed, placeAt: (at: number) => Place): YamlMistake[] {
  const mistakes: YamlMistake[] = [];
  let count = 0;
  visit(document, {
    Alias(_, alias) {
      count += 1;
      const place = placeAt(alias.range?.[0] ?? 0);
      if (count > ALIASES_MAX) {
        mistakes.push({
          ...place,
          says: `more than ${ALIASES_MAX} aliases; replace some with their values`,
        });
        return visit.BREAK;
      }
      if (alias.resolve(document) === undefined) {
        mistakes.push({
          ...place,
          says: `the anchor &${alias.source} is not defined; quote a string that starts with *: '*${alias.source}'`,
        });
      }
    },
  });
  return mistakes;
}

/** Keys written twice in one map. (The library's own check takes quadratic time.) */
function repeatedKeys(document: Document.Parsed, placeAt: (at: number) => Place): YamlMistake[] {
  const mistakes: YamlMistake[] = [];
  visit(document, {
    Map(_, map) {
      const lines = new Map<string, number>();
      for (const { key } of map.items) {
        if (!isScalar(key)) continue;
        const place = placeAt(key.range?.[0] ?? 0);
        const first = lines.get(String(key.value));
        if (first === undefined) lines.set(String(key.value), place.line);
        else mistakes.push({ ...place, says: `${key.value} is set twice, first on line ${first}` });
      }
    },
  });
  return mistakes;
}

function offsetOf(document: Document.Parsed, path: KeyPath, key?: string): number {
  let offset = 0;
  let node: unknown = document.contents;
  for (const part of path) {
    offset = rangeStart(node) ?? offset;
    node = childOf(follow(document, node), part);
    if (node === undefined) return offset;
  }
  if (key === undefined) return rangeStart(node) ?? offset;
  return rangeStart(keyNode(follow(document, node), key)) ?? rangeStart(node) ?? offset;
}

function nodeAt(document: Document.Parsed, path: KeyPath): unknown {
  let node: unknown = document.contents;
  for (const part of path) node = childOf(follow(document, node), part);
  return follow(document, node);
}

function sourceOf(document: Document.Parsed, path: KeyPath): string | null {
  const scalar = nodeAt(document, path);
  return isScalar(scalar) ? (scalar.source ?? null) : null;
}

function follow(document: Document.Parsed, node: unknown): unknown {
  return isAlias(node) ? node.resolve(document) : node;
}

function childOf(node: unknown, part: PropertyKey): unknown {
  if (isSeq(node)) return node.items[Number(part)];
  if (!isMap(node)) return undefined;
  const pair = pairsOf(node).get(part);
  return pair === undefined ? undefined : (pair.value ?? pair.key);
}

function keyNode(node: unknown, key: string): unknown {
  return isMap(node) ? pairsOf(node).get(key)?.key : undefined;
}

const pairsByMap = new WeakMap<YAMLMap, ReadonlyMap<unknown, Pair>>();

/** The pairs of `map` by key, made once: a map of many unknown keys is asked for each of them. */
function pairsOf(map: YAMLMap): ReadonlyMap<unknown, Pair> {
  const known = pairsByMap.get(map);
  if (known !== undefined) return known;
  const pairs = new Map(
    map.items.map((pair) => [isScalar(pair.key) ? pair.key.value : null, pair]),
  );
  pairsByMap.set(map, pairs);
  return pairs;
}

function rangeStart(node: unknown): number | undefined {
  return (node as Node | null | undefined)?.range?.[0];
}
