/** The shape of a row in the fault tables; `fault-table.ts` explains the fields. */
export type FaultDomain = 'user' | 'environment' | 'internal';

export interface FaultRow {
  readonly domain: FaultDomain;
  readonly exit: 1 | 2 | 3 | 4;
  readonly says: string;
}
