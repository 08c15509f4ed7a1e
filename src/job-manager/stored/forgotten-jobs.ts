import { type ControlLog, isLive } from '../../control/index.ts';

/** Calls `forgotten` for each job that leaves the control log. Returns a function that unsubscribes. */
export function onForgotten(control: ControlLog, forgotten: (job: string) => void): () => void {
  let known: ReadonlySet<string> = new Set(control.state.jobs.keys());
  const look = (): void => {
    const before = known;
    known = new Set(control.state.jobs.keys());
    for (const job of before) if (!known.has(job)) forgotten(job);
  };
  const ends = [
    control.subscribe(({ command }) => {
      if (command.kind === 'job-forget' || command.kind === 'job-submit') look();
    }),
    control.onRestore(look),
  ];
  return () => {
    for (const end of ends) end();
  };
}

/** Calls `ended` for each job that ends and cannot resume. Returns a function that unsubscribes. */
export function onEnded(control: ControlLog, ended: (job: string) => void): () => void {
  return control.subscribe(({ command, outcome }) => {
    if (command.kind !== 'job-state' || !outcome.ok) return;
    if (!isLive(command.to) && command.to !== 'failed') ended(command.job);
  });
}
