import { type BoundSink, boundSink, type Destination } from '../../src/connectors/index.ts';
import { present } from '../../src/core/index.ts';
import type { JobSink } from '../../src/job/index.ts';

/** The sink `output` as a database table whose destination comes from `open`. */
export function fakeTable(output: JobSink, open: () => Promise<Destination>): BoundSink {
  const connector = { kind: 'sqlite', options: {} };
  const sink = { ...output.sink, file: 'sqlite:fake.db/results', connector };
  const bound = present(boundSink({ ...output, sink }), 'SQLite is a sink');
  return { ...bound, side: { ...bound.side, open } };
}
