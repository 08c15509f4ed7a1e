/** What `test/connectors/NAME/soak.ts` provides: `export async function openTarget(variant)`. */
export interface SoakTarget {
  /** Added to the environment of the engine, such as `PGPASSWORD`. */
  readonly env: Readonly<Record<string, string>>;
  /** The reason that the job shows while it waits for a lock that cannot be taken from a zombie. */
  readonly lockedReason?: string;
  /** Prepares an empty destination, and returns its URL with options. `name` matches `[a-z0-9_]+`. */
  create(name: string): Promise<string>;
  /**
   * The `id` of every record at that destination, with any duplicates, read by a client that shares no
   * code with the connector. A record is `{"id": 7, "nonce": "..."}`.
   */
  read(name: string): Promise<number[]>;
  /** Crashes the server, or the broker that leads `name`, and resolves when it serves again. */
  restartServer(name: string): Promise<void>;
  /** Stops the server and removes its files. */
  close(): Promise<void>;
}

/** `variant` is what follows a colon in NAME, as in `kafka:three-brokers`; otherwise empty. */
export type OpenTarget = (variant: string) => Promise<SoakTarget>;
