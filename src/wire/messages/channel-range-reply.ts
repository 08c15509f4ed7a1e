import { defineMessage, type MessageOf } from '../definition.ts';
import { bytes, u32, u53 } from '../fields.ts';

/**
 * What the consumer has fetched for a `channel-range`.
 *
 * ```cddl
 * channel-range-reply = {
 *   0: 34,
 *   1: u32,   ; channel
 *   2: u53,   ; id
 *   3: bstr,  ; found; JSON with count, bytes, range and report; empty after a failure
 * }
 * ```
 */
export const channelRangeReply = defineMessage(34, 'channel-range-reply', {
  channel: u32,
  id: u53,
  found: bytes,
});

export type ChannelRangeReply = MessageOf<typeof channelRangeReply>;
