/** Ends the channels to the stages and sinks that an edit has removed (`job/edited-graph.ts`). */
import { isRemovedStage, type JobSpec, writesRemovedSink } from '../../job/index.ts';
import type { ChannelPort } from './output-port.ts';

/** Call it once the port has the outputs that earlier attempts have left. */
export function connectOrEnd(spec: JobSpec, port: ChannelPort, connect: () => void): void {
  if (isRemovedStage(spec, port.toStage)) {
    port.sender.consumerFinished();
    port.opened();
    return;
  }
  if (writesRemovedSink(spec, port.toStage)) port.end();
  connect();
}
