/** What `Service.state` answers without a step: the views, outputs and stateful steps of a job. */
import type { StateQuery } from './jobs.ts';

export interface StoredView {
  readonly name: string;
  /** `view`, `output`, or the kind of a Python step. */
  readonly kind: string;
  /** The step that it belongs to. */
  readonly step: string;
  /** Its SQL; empty for a Python step. */
  readonly text: string;
  /** The views and tables that it names. */
  readonly reads: readonly string[];
  /** Why it stores nothing; otherwise empty. */
  readonly note: string;
  readonly operators: readonly {
    readonly name: string;
    readonly rule: string;
    readonly stores: readonly {
      /** Only in an outline. */
      readonly id?: string;
      readonly title: string;
      readonly rows: number;
      /** An estimate, before compression. */
      readonly bytes: number;
      /** Its first rows, each as JSON. */
      readonly first: readonly string[];
    }[];
  }[];
}

/** @throws STATE_UNAVAILABLE */
export async function readStoredViews<View extends StoredView = StoredView>(
  service: { state(query: StateQuery): AsyncIterable<Uint8Array> },
  query: Pick<StateQuery, 'job' | 'first' | 'outline'>,
): Promise<View[]> {
  const chunks: Buffer[] = [];
  for await (const chunk of service.state(query)) chunks.push(Buffer.from(chunk));
  const lines = Buffer.concat(chunks).toString().split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line));
}
