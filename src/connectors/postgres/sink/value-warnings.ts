/** Warns of values that a column stores with another meaning than the user may expect. */
import { offsetOf, UTC_OFFSET } from '../../../kernels/index.ts';
import type { ConnectorContext } from '../../connector.ts';
import { type Field, NULL, type Row } from '../../types/row.ts';
import type { TableColumn } from '../client/catalog.ts';

interface Surprise {
  readonly topic: string;
  appliesTo(field: Field): boolean;
  explain(field: Field): string;
}

/** PostgreSQL ignores the offset of an instant that it parses for a `timestamp` column. */
const DROPPED_OFFSET: Surprise = {
  topic: 'offset',
  appliesTo: ({ kind, text }) => kind === 'string' && (offsetOf(text) ?? UTC_OFFSET) !== UTC_OFFSET,
  explain: ({ text }) =>
    `has no time zone, so it stores ${text} without its offset; change it to timestamptz, or convert the values to UTC`,
};

const OBJECT_OR_ARRAY = /^\s*(?:\{.*\}|\[.*\])\s*$/s;

/** The sink keeps a string a string, whereas COPY would parse it. */
const UNPARSED_JSON: Surprise = {
  topic: 'unparsed',
  appliesTo: ({ kind, text, type }) =>
    kind === 'string' && type?.kind !== 'json' && OBJECT_OR_ARRAY.test(text),
  explain: () =>
    'gets text that looks like JSON, and stores it as a JSON string; to store its value, cast it with ::JSON in a query, or call json.loads in a step',
};

/** By the `typeName` of a column. */
const SURPRISES: ReadonlyMap<string, Surprise> = new Map([
  ['timestamp', DROPPED_OFFSET],
  ['json', UNPARSED_JSON],
  ['jsonb', UNPARSED_JSON],
]);

export class ValueWarnings {
  readonly #context: Pick<ConnectorContext<unknown, unknown>, 'id' | 'url' | 'warn'>;
  readonly #warned = new Set<string>();

  constructor(context: ConnectorContext<unknown, unknown>) {
    this.#context = context;
  }

  /** Warns once for each column that has stored such a value. */
  async check(columns: readonly TableColumn[], rows: readonly Row[]): Promise<void> {
    const { id, url, warn } = this.#context;
    for (const { name, typeName } of columns) {
      const surprise = SURPRISES.get(typeName);
      if (surprise === undefined || this.#warned.has(name)) continue;
      const field = rows.map((row) => row.get(name) ?? NULL).find(surprise.appliesTo);
      if (field === undefined) continue;
      this.#warned.add(name);
      const message = `the column '${name}' of ${url} ${surprise.explain(field)}`;
      await warn?.({ topic: `${id} ${surprise.topic} ${name}`, message });
    }
  }
}
