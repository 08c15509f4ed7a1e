/** A decoded block. `block.ts` describes the columns and their bytes. */

/** Fan-out paths of a block's tuples: varints in `bytes`, cut by cumulative `ends`. */
export interface Fan {
  readonly ends: Uint32Array;
  readonly bytes: Uint8Array;
}

/** The ids, keys and values of records, in columns. */
export interface Block {
  readonly count: number;
  readonly idHi: Uint32Array;
  readonly idLo: Uint32Array;
  readonly fan: Fan | null;
  readonly keyEnds: Uint32Array;
  readonly valueEnds: Uint32Array;
  readonly keys: Uint8Array;
  readonly values: Uint8Array;
}
