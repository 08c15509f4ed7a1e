import * as z from 'zod';
import { defineMessage, type MessageOf } from '../definition.ts';
import { sentence, u32 } from '../fields.ts';

/**
 * The newest event time that the consumer has seen in some splits of a source, which reads the split with the
 * lowest one next. Sent only to a producer whose blocks carry split notices, before the `ack` of those blocks.
 * An empty list says that the consumer needs no more of any split. Any source of a query may get it, and may ignore it.
 *
 * ```cddl
 * channel-hint = {
 *   0: 31,
 *   1: u32,                                  ; channel
 *   2: [* [split: sentence, time: number]],  ; newest; microseconds since 1970
 * }
 * ```
 */
export const channelHint = defineMessage(31, 'channel-hint', {
  channel: u32,
  newest: z.array(z.tuple([sentence, z.int()])),
});

export type ChannelHint = MessageOf<typeof channelHint>;
