/** The shape of a row in the warning tables; `warning-table.ts` explains the kinds. */
export type WarningKind = 'speed' | 'cost' | 'delay' | 'server';

export interface WarningRow {
  readonly kind: WarningKind;
  readonly says: string;
}
