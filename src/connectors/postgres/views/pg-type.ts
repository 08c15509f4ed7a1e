/** One of PostgreSQL's types. A domain is its base type. */
export interface PgType {
  /** `typname`, with a schema unless it is built in. */
  readonly name: string;
  readonly element?: PgType;
  /** Those of an enum, in their order, by their OIDs. */
  readonly labels?: ReadonlyMap<number, string>;
  /** That of a domain. */
  readonly modifier?: number;
}
