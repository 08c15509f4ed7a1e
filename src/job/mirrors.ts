/** Sinks that mirror a table (`apply`), and sinks that get the transactions of a source whole. */
import { type JobSink, sinksOf } from './job-sinks.ts';
import type { JobSpec } from './job-spec.ts';
import { namesTable } from './output-name.ts';

interface Job {
  readonly id: string;
  readonly spec: JobSpec;
}

/** The sinks that stage `stage` feeds and that take whole transactions, by the name of its output. */
export function transactionalOutputs(job: Job, stage: number): ReadonlyMap<string, JobSink> {
  const { stages, dataFormat, sources } = job.spec;
  if (sources.every(({ connector }) => connector === undefined)) return new Map();
  const sinks = sinksOf(job).filter(({ sink }) => sink.apply === true || namesTable(sink.file));
  const outputs = dataFormat === undefined ? [] : (stages[stage - 1].part?.outputs ?? []);
  return new Map(
    outputs.flatMap(({ kind, name, stages: readers }) => {
      const writes = ({ stage: writer }: JobSink): boolean => {
        const { protocol, name: writerName } = stages[writer - 1];
        return writer === stage || (protocol === 'none' && readers.includes(writerName));
      };
      const found = kind === 'sink' ? sinks.find(writes) : undefined;
      return found === undefined ? [] : [[name, found] as const];
    }),
  );
}
