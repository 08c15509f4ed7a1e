import { consumerTasks, type JobPlan, stageSpecOf } from '../../job/index.ts';
import type { ChannelPort } from '../channels/output-port.ts';
import type { SentCounts } from '../counts.ts';

/**
 * A part with several outputs sends different records to each consumer, so `out` does not show their queues.
 * @param ports in the order of `consumerTasks`
 */
export function sentCounts(
  plan: JobPlan,
  stage: number,
  ports: readonly { readonly placedSeq: number }[],
): SentCounts {
  const hasOneOutput = (stageSpecOf(plan, stage).part?.outputs.length ?? 1) === 1;
  if (hasOneOutput && plan.spec.editedGraph === undefined) return {};
  const counts: Record<string, number> = {};
  for (const [i, { stage: consumer }] of consumerTasks(plan, stage).entries()) {
    counts[`sent${consumer}`] = (counts[`sent${consumer}`] ?? 0) + ports[i].placedSeq;
  }
  return counts;
}

/** Nor does the `out` of a source, because its consumers also count its markers as input. */
export function unackedCounts(ports: readonly ChannelPort[]): SentCounts {
  const counts: Record<string, number> = {};
  for (const { toStage, placedSeq, ackedSeq } of ports) {
    const name = `unacked${toStage}`;
    if (placedSeq > ackedSeq) counts[name] = (counts[name] ?? 0) + placedSeq - ackedSeq;
  }
  return counts;
}
