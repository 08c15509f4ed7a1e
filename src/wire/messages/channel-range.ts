import { defineMessage, type MessageOf } from '../definition.ts';
import { bytes, epoch, u32, u53 } from '../fields.ts';

/**
 * A source asks its consumer to fetch some records, and to keep them for a range block that will follow.
 *
 * ```cddl
 * channel-range = {
 *   0: 33,
 *   1: u32,    ; channel
 *   2: epoch,  ; toEpoch
 *   3: u53,    ; id; repeated in the reply
 *   4: bstr,   ; wanted; JSON, in a shape that the connector chooses
 * }
 * ```
 */
export const channelRange = defineMessage(33, 'channel-range', {
  channel: u32,
  toEpoch: epoch,
  id: u53,
  wanted: bytes,
});

export type ChannelRange = MessageOf<typeof channelRange>;
