/** How the Python process reads the records of one block. It can differ between the files or messages of a source. */

export interface CsvLayout {
  /** One character, and perhaps a space. */
  readonly delimiter: string;
  readonly names: readonly string[];
  /** The places of the columns with a decimal comma. */
  readonly decimals: readonly number[];
  /** The fields of the header, if rows that repeat it are no records. */
  readonly repeated?: readonly string[];
  /** The values in the names of the file's folders. */
  readonly fields?: readonly { readonly name: string; readonly value: string | null }[];
}

/** The name and the type of each cell in a row of PostgreSQL's COPY. */
export type CopyColumns = readonly (readonly [string, string])[];

/** Where consecutive records are in a topic (`offsets.ts`). */
export type OffsetRun = readonly [record: number, partition: string, offset: number];

export interface RecordLayout {
  /** The records are a table's snapshot in the text of COPY. Each stands for a row as JSON, or for a change. */
  readonly copy?: { readonly columns: CopyColumns; readonly envelope: boolean };
  /** The records are rows of CSV text. */
  readonly csv?: CsvLayout;
  /** For a source with `typed=True`: the types of the fields (`job/data-types.ts`). */
  readonly types?: Readonly<Record<string, string>>;
  /** With `types`: the time zones of the fields that have one. */
  readonly zones?: Readonly<Record<string, string>> | undefined;
}
