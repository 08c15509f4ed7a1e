/**
 * Tells Python parts where the transactions of a source end, so that a table sink or a query gets each of them whole.
 *
 * 1. Blocks say that a transaction is open, and only a marker says that it has ended. So a block may be cut anywhere.
 * 2. A marker is logged in the same entry as the position after the commit.
 * 3. Only a stage with one task gets the marks, because the results of several tasks are interleaved. The tasks
 *    that scan a table for a query get them too, and pass them on in the order of their bundles.
 */
import type { SourceRecords } from '../../connectors/index.ts';
import {
  hasTableSteps,
  isScanningPart,
  type JobPlan,
  queriesOf,
  sourceReaders,
  stageOf,
  transactionalOutputs,
} from '../../job/index.ts';
import type { RoutedBlock } from '../../kernels/index.ts';
import { isMarker, markerBlock, type SplitNotice, withNotice } from '../../tuples/index.ts';
import type { ChannelPort } from '../channels/output-port.ts';

export class TransactionMarks {
  readonly #source: number;
  /** The ports that get marks (3). */
  readonly #consumers: readonly number[];

  constructor(plan: JobPlan, source: number, ports: readonly Pick<ChannelPort, 'toStage'>[]) {
    const stages = sourceReaders(plan.spec.stages, source).filter((stage) => {
      const spec = plan.spec.stages[stage - 1];
      const keepsOrder = stageOf(plan, stage).tasks === 1 || isScanningPart(spec.part);
      const hasQuery = queriesOf(plan.spec, spec).length > 0;
      const holdsRows = hasQuery || hasTableSteps(spec.part);
      return keepsOrder && (holdsRows || transactionalOutputs(plan, stage).size > 0);
    });
    this.#source = source;
    this.#consumers = ports.flatMap(({ toStage }, port) => (stages.includes(toStage) ? port : []));
  }

  get isUsed(): boolean {
    return this.#consumers.length > 0;
  }

  /** The markers that precede the blocks of `step`. `line` is the number of its first record. */
  before({ transaction }: SourceRecords, line: number): RoutedBlock[] {
    if (!transaction?.beginsSnapshot) return [];
    const { types, hasAllTypes, hasNewTypes } = transaction;
    const columns = hasNewTypes && { types, hasAllTypes };
    return this.#markers({ transaction: 'snapshot', ...columns }, line);
  }

  /** `blocks`, which are those of `step`, with their marks. */
  mark(blocks: readonly RoutedBlock[], { transaction }: SourceRecords): readonly RoutedBlock[] {
    if (transaction === undefined) return blocks;
    const { types, hasAllTypes } = transaction;
    const notice = { transaction: 'open', types, hasAllTypes: types && hasAllTypes } as const;
    return blocks.map((block) => {
      if (!this.#consumers.includes(block.consumer) || isMarker(block.bytes)) return block;
      return { ...block, bytes: withNotice(block.bytes, notice) };
    });
  }

  after({ transaction }: SourceRecords, line: number): RoutedBlock[] {
    return transaction?.hasEnded ? this.#markers({ transaction: 'end' }, line) : [];
  }

  #markers(notice: SplitNotice, line: number): RoutedBlock[] {
    return this.#consumers.map((consumer) => {
      return { consumer, count: 1, bytes: markerBlock(notice, { source: this.#source, line }) };
    });
  }
}
