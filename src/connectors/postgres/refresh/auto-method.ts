/** The method that a view would get with `--refresh auto`, if it were copied into a table of its database. */
import { type ExplainedView, explainEngineView, explainServerView } from '../../../job/index.ts';
import type { SourceContext } from '../source/source-options.ts';
import { findView } from './find-view.ts';
import { serverViewConnector } from './server-view-connector.ts';

/**
 * Null unless the URL names a view. It changes nothing and compiles no query, so it knows no key for
 * the engine, and a job may still find that the engine cannot maintain the view.
 * @throws CONNECTOR_FAILED if the server cannot compute it either
 */
export async function autoMethod(context: SourceContext): Promise<ExplainedView | null> {
  const methods = await findView(context);
  if (methods === null) return null;
  const { engine, placeholder, drawback = null } = methods;
  const reason = engine.kind === 'found' ? drawback : engine.reason;
  if (engine.kind === 'found' && reason === null) return explainEngineView(engine.view, []);
  const { refresh } = await serverViewConnector.check({ ...context, note: () => undefined });
  return explainServerView({ ...placeholder, server: { reason } }, refresh);
}
