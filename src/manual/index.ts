/**
 * manual: the user manual, one Markdown page per topic, its search, and its rendering for a terminal.
 *
 *   if (isTopic(word)) process.stdout.write(renderPage(readPage(word), 80));
 *
 * To add a page, write TOPIC.md here and list it in `topics.ts` and in this folder's README. Use only
 * the Markdown that `markdown.ts` parses. `test/manual/examples.ts` describes how to write an example
 * so that the tests run it. Name a section for its task, since the search weighs headings most, and
 * add everyday words for a term to `search/synonyms.ts`.
 */
export { errorPage, isErrorCode } from './error-pages.ts';
export { type Block, parseBlocks } from './markdown.ts';
export { renderPage, wrap } from './render.ts';
export { searchedPages, searchManual } from './search/results.ts';
export {
  groups,
  type HelpName,
  helpNames,
  isHelpName,
  readPage,
  topicList,
  topics,
} from './topics.ts';
