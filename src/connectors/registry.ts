/** Every connector to an external system. A new one needs its folder, a line here and a manual page. */
import type { Connector } from './connector.ts';

export const connectors: readonly Connector[] = [];
