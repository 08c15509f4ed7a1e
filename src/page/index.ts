/**
 * page: the web UI, the Prometheus metrics and the health probes.
 *
 *   const place = new ClusterPlace({ addresses: ['10.0.0.1:7070'], keyFile });
 *   const page = await openPage({ place, token: tokenOf(keys, 'page'), host: '127.0.0.1', port: 7080, ... });
 *   say(page.link);
 *   await page.close();
 *
 * It serves any `Service`, with a `ClusterService` or without. `answers.ts`, `job-card.ts` and `charts.ts` decide
 * what is shown; `browser/` only draws it.
 */
export { type OpenPage, openPage, type PageOptions } from './page-server.ts';
export { ClusterPlace, DataPlace, nodePlace, type Place, supervisedPlace } from './places.ts';
export { openProbes } from './probe-server.ts';
export { nodeReadiness, type Readiness, runReadiness } from './readiness.ts';
export { tokenOf } from './tokens.ts';
