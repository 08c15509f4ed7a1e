/**
 * PostgreSQL's views: their definitions, their translation for the engine, and their refresh by
 * the server. See README.md.
 */
export type { Catalog, RelationName, Session } from './session.ts';
export { ViewRefusal } from './translation/refusal.ts';
export { translateView } from './translation/translate-view.ts';
