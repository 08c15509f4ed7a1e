/**
 * Parses `pg_node_tree`, the text in which PostgreSQL stores a bound query (`outfuncs.c` and
 * `read.c`).
 *
 *   item := '{' TAG (':' name item)* '}' | '(' item* ')' | '<>' | word
 *
 * A list of numbers begins with a letter for their kind, and a constant is `length [ byte* ]`.
 * For example, `{VAR :varno 1 :varattno 2}` is a node with the tag VAR and two fields.
 */
import { assert } from '../../core/index.ts';

export type Item = TreeNode | readonly Item[] | Buffer | string | null;

/** A bracket, or a word in which a backslash escapes the next character. */
const TOKEN = /[(){}]|(?:\\.|[^ \n\t(){}\\])+/gs;

export class TreeNode {
  readonly tag: string;
  readonly fields: ReadonlyMap<string, Item>;

  constructor(tag: string, fields: ReadonlyMap<string, Item>) {
    this.tag = tag;
    this.fields = fields;
  }

  get(name: string): Item {
    return this.fields.get(name) ?? null;
  }

  /** False also for a field that this version of PostgreSQL lacks. */
  has(name: string): boolean {
    return this.get(name) !== null;
  }

  text(name: string): string {
    const item = this.fields.get(name);
    assert(typeof item === 'string', `${this.tag} has the word ${name}`);
    return item;
  }

  number(name: string): number {
    return Number(this.text(name));
  }

  flag(name: string): boolean {
    return this.text(name) === 'true';
  }

  node(name: string): TreeNode {
    const item = this.fields.get(name);
    assert(item instanceof TreeNode, `${this.tag} has the node ${name}`);
    return item;
  }

  list(name: string): readonly Item[] {
    const item = this.fields.get(name);
    assert(item === null || Array.isArray(item), `${this.tag} has the list ${name}`);
    return item ?? [];
  }

  nodes(name: string): TreeNode[] {
    return nodesOf(this.list(name));
  }

  with(name: string, item: Item): TreeNode {
    return new TreeNode(this.tag, new Map([...this.fields, [name, item]]));
  }

  numbers(name: string): number[] {
    return this.list(name).slice(1).map(Number);
  }
}

export function nodesOf(list: Item): TreeNode[] {
  return Array.isArray(list) ? list.filter((item) => item instanceof TreeNode) : [];
}

/** Every node in `item`, parents first. */
export function* walk(item: Item): Generator<TreeNode> {
  if (item instanceof TreeNode) {
    yield item;
    for (const child of item.fields.values()) yield* walk(child);
  } else if (Array.isArray(item)) {
    for (const child of item) yield* walk(child);
  }
}

export function parseNodeTree(text: string): Item {
  const tokens = text.match(TOKEN) ?? [];
  let position = 0;

  function next(): string {
    assert(position < tokens.length, 'a node tree is complete');
    return tokens[position++];
  }

  function readUntil<Part>(end: string, read: () => Part): Part[] {
    const parts = [];
    while (tokens[position] !== end) parts.push(read());
    position += 1;
    return parts;
  }

  function readField(): [string, Item] {
    const name = next().slice(1);
    const item = readItem();
    if (name !== 'constvalue' || item === null) return [name, item];
    next(); // the `[` after the length
    return [name, Buffer.from(readUntil(']', () => Number(next())))];
  }

  function readItem(): Item {
    const token = next();
    if (token === '<>') return null;
    if (token === '(') return readUntil(')', readItem);
    if (token === '{') return new TreeNode(next(), new Map(readUntil('}', readField)));
    return token.replace(/\\(.)/gs, '$1');
  }

  return readItem();
}
