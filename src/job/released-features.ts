/**
 * The features of the two releases that do not advertise their own (see `features.ts`). The lists
 * are what the job schemas of those commits accept, and never change.
 */
import { CONTROL_LOG_FEATURE, TASK_LOG_FEATURE } from './features.ts';
import type { JobSpec } from './job-spec.ts';

function words(text: string): string[] {
  return text.trim().split(/\s+/);
}

/** Commit 7efb75f. Its workers ignore fields that they do not know. */
export const FIRST_RELEASE_FEATURES: readonly string[] = words(`
  name baseDir names names=local names=hydfs sources sources.file sources.rate sources.follow
  operatorDirs files requirements requirements= rate sink sink.file sink.format sink.format=kv
  sink.format=value sink.format=tsv sink.format=json sink.format=csv exactlyOnce logOutputs
  logOutputs=sample logOutputs=all logOutputs=none autoscale autoscale=false stages stages.name
  stages.type stages.type=filter stages.type=transform stages.type=aggregate stages.run
  stages.args stages.tasks stages.processes stages.protocol stages.protocol=lines stages.shim
  stages.env stages.files stages.deadlineMs
`);

const ADDED_BY_SECOND_RELEASE = words(`
  sources.pattern sources.pattern=auto sources.format sources.format=lines sources.format=csv
  sources.format=tsv sources.format=json sources.delimiter sources.delimiter=auto sources.header
  sources.header=auto sources.encoding sources.decimal sources.decimal=auto sources.decimal=.
  sources.decimal=, sources.skip sources.skip=auto sources.found sources.found=encoding
  sources.found=utf-16 sources.found=delimiter sources.found=decimal sources.said
  sources.said.header sources.said.header=auto sources.said.skip sources.said.skip=auto
  sources.said.comma sources.said.stream sources.said.stream.stage sources.said.stream.columns
  sources.said.stream.floats sources.escapes sources.skipsHeaders sources.headerRow sources.began
  sources.began.inode sources.began.size sources.began.modifiedMs sink.columns sink.keep
  sink.keep=all sink.keep=last sink.keyBy sink.again sink.again=fail sink.again=replace
  sink.again=append sink.again=new-files autoscale=auto autoscale=advise autoscale.low
  autoscale.high autoscale.cooldown autoscale.max retentionMs stages.tasksMax stages.keyBy
  stages.protocol=text stages.protocol=batch stages.from stages.logsState stages.movesState
  stages.times stages.times=own stages.times=given stages.times=taken stages.anyOrder
`);

/** Commit d6f554d. */
export const SECOND_RELEASE_FEATURES: readonly string[] = [
  ...FIRST_RELEASE_FEATURES,
  ...ADDED_BY_SECOND_RELEASE,
  TASK_LOG_FEATURE,
  CONTROL_LOG_FEATURE,
];

/** `spec` without what planning its Python files has added. Those releases can follow such a job, but not decode these fields. */
export function withoutParts({ code, ...spec }: JobSpec): JobSpec {
  return {
    ...spec,
    sources: spec.sources.map(({ declaredBy, splits, ...source }) => source),
    stages: spec.stages.map(({ part, ...stage }) => stage),
  };
}
