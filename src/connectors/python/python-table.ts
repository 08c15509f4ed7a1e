/** One of the tables that a source in Python reads. A source of messages counts as one table. */
import * as z from 'zod';
import { present } from '../../core/index.ts';
import { type FieldTypes, parseType, recordTypes, type SourceSpec } from '../../job/index.ts';
import { LINE_BYTES_MAX } from '../../tuples/index.ts';
import { failed } from '../external/errors.ts';
import { routeOrReject, routeText } from '../external/route-lines.ts';
import { splitLines } from '../results/whole-lines.ts';
import type { SourceOptions, SourceRecords } from '../source.ts';
import { routeGroups, takesGroups } from './plugin-groups.ts';

/** Describes the lines or row groups of one table in a step. `table` is an index into those of the frame `read`. */
export const share = z.object({
  table: z.int(),
  count: z.int(),
  bytes: z.int(),
  /** If there are any, its bytes are these Parquet files instead of lines. */
  groups: z.array(z.object({ rows: z.int(), bytes: z.int() })),
  isSnapshot: z.boolean(),
  columns: z.record(z.string(), z.string()).nullable(),
  newFields: z.array(z.string()),
  rejected: z.array(z.object({ id: z.string(), value: z.string(), reason: z.string() })),
});
export type Share = z.output<typeof share>;

export interface TableOptions {
  readonly url: string;
  readonly task: SourceOptions;
  /** Further members of its entry in the frame `read`. */
  readonly request?: object;
  /** A query orders its changes by their commits. */
  readonly needsOrder?: boolean;
  /** A field that a row no longer has must arrive as null. */
  readonly needsAllFields?: boolean;
  /** Throws if the job cannot read rows with these types. */
  readonly checkColumns?: ((columns: FieldTypes) => void) | undefined;
}

export interface TableState {
  /** No step has had a share of it. */
  readonly isNew: boolean;
  /** The types, if the source has given others than at submission. */
  readonly columns: FieldTypes | undefined;
  /** With `needsAllFields`, those that its rows have had. */
  readonly fields?: readonly string[];
}

export class PythonTable implements TableState {
  readonly url: string;
  readonly source: number;
  readonly spec: SourceSpec;
  isNew: boolean;
  columns: FieldTypes | undefined;
  readonly fields: string[];
  readonly #options: TableOptions;

  constructor(options: TableOptions, { isNew, columns, fields = [] }: TableState) {
    const { plan, index } = options.task;
    this.url = options.url;
    this.source = index;
    this.spec = plan.spec.sources[index];
    this.isNew = isNew;
    this.columns = columns;
    this.fields = [...fields];
    this.#options = options;
    if (columns !== undefined) options.checkColumns?.(columns);
  }

  get wantsChanges(): boolean {
    return this.spec.connector?.options.envelope === true;
  }

  /** Its entry in the frame `read`. */
  get request(): object {
    const { url, isNew, wantsChanges } = this;
    const columns = this.columns ?? this.spec.types ?? null;
    const { needsOrder = false, needsAllFields, request, task } = this.#options;
    const fields = needsAllFields ? this.fields : null;
    return {
      url,
      isNew,
      wantsChanges,
      needsOrder,
      columns,
      fields,
      takesGroups: takesGroups(task),
      ...request,
    };
  }

  /** The records of `text`, numbered from `first`. @throws CONNECTOR_FAILED */
  async recordsOf(
    { count, groups, columns, newFields, rejected }: Share,
    text: Buffer,
    first: number,
  ): Promise<SourceRecords> {
    if (columns !== null) this.#declare(checkedColumns(this.url, columns));
    this.isNew = false;
    this.fields.push(...newFields);
    if (groups.length > 0) {
      const types = present(this.columns ?? this.spec.types, 'row groups have declared types');
      return routeGroups(this.#options.task, first, { files: text, groups, types });
    }
    const types = this.columns && recordTypes({ ...this.spec, types: this.columns });
    const routing = { ...this.#options.task, types };
    const idOf = (index: number): string => `${this.url}@${first + index}`;
    const records =
      text.length <= LINE_BYTES_MAX
        ? await routeText(routing, first, { text, lines: count })
        : await routeOrReject(routing, first, { lines: splitLines(text), idOf });
    const unread = rejected.map((record) => ({ ...record, id: record.id || idOf(0) }));
    return { ...records, rejected: [...unread, ...(records.rejected ?? [])] };
  }

  #declare(columns: FieldTypes): void {
    this.#options.checkColumns?.(columns);
    const isAsSubmitted = JSON.stringify(columns) === JSON.stringify(this.spec.types);
    this.columns = isAsSubmitted ? undefined : columns;
  }
}

/** @throws CONNECTOR_FAILED */
export function checkedColumns(url: string, columns: FieldTypes): FieldTypes {
  const [name, type] = Object.entries(columns).find(([, text]) => parseType(text) === null) ?? [];
  if (name === undefined) return columns;
  const remedy =
    'use one such as int64, double, string, decimal(9,2) or timestamptz (see `rainstorm help types`)';
  throw failed({ url }, `it declares the unknown type '${type}' for the column ${name}; ${remedy}`);
}
