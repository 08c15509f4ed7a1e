/** The capability of a sink that can be read back. */
import type { SinkSpec } from '../../job/index.ts';
import type { CheckedContext } from '../connector-context.ts';
import type { ContentsFound, SavedContents, SinkFingerprint } from '../sink-contents.ts';

/** Each method gives null if there is nothing that it can read. */
export interface Contents<Options, Checked> {
  /** The number of its rows; null if the user may not read them. */
  count?(context: CheckedContext<Options, SinkSpec, Checked>): Promise<number | null>;
  fingerprint(context: CheckedContext<Options, SinkSpec, Checked>): Promise<SinkFingerprint | null>;
  compare(
    context: CheckedContext<Options, SinkSpec, Checked>,
    saved: SavedContents,
  ): Promise<ContentsFound | null>;
}
