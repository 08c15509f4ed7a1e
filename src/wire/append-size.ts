/** Bytes of one append over a connection. A larger file is uploaded in appends of exactly this size, and a rest. */
export const APPEND_BYTES_MAX = 2 * 1024 * 1024;
