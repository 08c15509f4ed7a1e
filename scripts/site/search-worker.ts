/**
 * The web worker behind the search dialog. It speaks the protocol of Zensical's own worker, which is not documented,
 * so the browser test of the site must pass after an upgrade of the generator.
 */
import type { Page } from '../../src/manual/search/sections.ts';
import { type IndexItem, SiteSearch } from './site-search.ts';

const MESSAGE = { setup: 0, ready: 1, query: 2, result: 3 } as const;
const PAGE_SIZE = 10;

type Request =
  | { type: typeof MESSAGE.setup; data: { items: IndexItem[] } }
  | { type: typeof MESSAGE.query; data: { input: unknown; page?: { from: number } } };

declare const self: {
  onmessage: (event: { data: Request }) => void;
  postMessage(message: unknown): void;
};

/** `build.ts` supplies them. */
declare const SEARCHED_PAGES: Page[];

let search = new SiteSearch([], []);

self.onmessage = ({ data: request }) => {
  if (request.type === MESSAGE.setup) {
    search = new SiteSearch(SEARCHED_PAGES, request.data.items);
    self.postMessage({ type: MESSAGE.ready });
    return;
  }
  const { input, page } = request.data;
  // The dialog sends an empty query as a syntax tree.
  const results = typeof input === 'string' ? search.find(input) : [];
  const from = page?.from ?? 0;
  const end = from + PAGE_SIZE;
  const items = results.slice(from, end).map(({ id, ranges }) => ({
    id,
    matches: [{ field: 'text', value: { highlight: { ranges: ranges() } } }],
  }));
  const pagination = {
    total: results.length,
    prev: from > 0 ? { from: from - PAGE_SIZE } : undefined,
    next: end < results.length ? { from: end } : undefined,
  };
  self.postMessage({ type: MESSAGE.result, data: { items, pagination } });
};
