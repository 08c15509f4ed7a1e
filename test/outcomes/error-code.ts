/** The code of the first error in `stderr`; null if it has none. */
export function errorCodeIn(stderr: string): string | null {
  return /^rainstorm: .*? \[([A-Z][A-Z_]+)\]$/ms.exec(stderr)?.[1] ?? null;
}
