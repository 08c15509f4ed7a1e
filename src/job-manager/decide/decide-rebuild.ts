/** Decides how a job computes its results again: a followed one in a new version, and any other in a new run. */
import { present } from '../../core/index.ts';
import { isPipe, type JobSpec } from '../../job/index.ts';
import { isFollowed } from '../results/open-results.ts';
import {
  type InputFacts,
  obstaclesInInput,
  obstaclesInPlan,
  obstaclesToNewRun,
  obstaclesToRebuild,
} from '../runs/obstacles.ts';
import type { Permissions } from './command.ts';
import { decideStart } from './decide-start.ts';
import type { EarlierJob, Facts, Role } from './facts.ts';
import { type Decision, refuse } from './plan.ts';
import { type RebuildCause, refusedRebuild } from './remedies.ts';
import { replacingSinks, withoutInheritedReplacing } from './replaced-rows.ts';

export function decideRebuild(
  facts: Facts,
  permissions: Permissions,
  cause: RebuildCause,
): Decision {
  const earlier = present(facts.earlier, 'a rebuild has a job to rebuild');
  const { view, plan } = earlier;
  if (cause.kind === 'rerun') {
    const rerun = decideStart(facts, permissions, {
      kind: 'rerun',
      rebuilt: null,
      discardsWork: true,
    });
    return withNote(`${view.name} is reprocessing all input, because ${cause.reason}`, rerun);
  }
  if (earlier.building !== null && !facts.isSuperseded) return { kind: 'supersede', job: view.job };
  const { input } = facts;
  if (input === undefined) return { kind: 'inspect', topic: 'input', of: plan };

  const kind = isFollowed(plan) ? 'version' : 'run';
  const rebuilt = kind === 'version' ? input.rebuiltByVersion : input.rebuilt;
  const role: Role = { kind, rebuilt, discardsWork: true };
  const obstacles =
    kind === 'version'
      ? obstaclesToVersion(facts, permissions, { earlier, input, role })
      : obstaclesToNewRun(plan.spec, input);
  const refusal = obstacles.length > 0 ? [refusedRebuild(cause, earlier, obstacles)] : [];
  // Without all of its input, a new job could not even be inspected for further obstacles.
  const isHopeless = kind === 'run' || facts.accepted === undefined;
  if (refusal.length > 0 && isHopeless) return refuse(...refusal);
  const start = decideStart(facts, permissions, role, refusal);
  const isSilent = cause.kind !== 'steps' || permissions.verb === 'update';
  return isSilent ? start : withNote(`${cause.change}, so the job is rebuilt`, start);
}

interface Version {
  readonly earlier: EarlierJob;
  readonly input: InputFacts;
  readonly role: Role;
}

/** Those that the facts so far show. Each further fact about the new version may add some. */
function obstaclesToVersion(
  { opened, accepted }: Facts,
  permissions: Permissions,
  { earlier, input, role }: Version,
): string[] {
  const { plan } = earlier;
  if (accepted !== undefined) {
    const replacing = replacingSinks(accepted.spec, role, permissions);
    const mayReplace =
      permissions.overwrite || permissions.replaceRows || permissions.inheritsReplacing;
    const spec = mayReplace ? replacing : withoutInheritedReplacing(replacing, plan.spec);
    return obstaclesInPlan({ id: '', spec });
  }
  const hasLostFiles = input.gone.length > 0 || plan.spec.sources.some(({ file }) => isPipe(file));
  if (!hasLostFiles && opened === undefined) return [];
  const next: JobSpec = opened?.job.spec ?? plan.spec;
  const ofInput = obstaclesInInput(plan, next.sources, input);
  if (ofInput.length === 0) return [];
  // The new plan will not be made, so the old one stands in for it.
  const switched = replacingSinks(plan.spec, role, permissions);
  return [...new Set([...ofInput, ...obstaclesToRebuild({ ...plan, spec: switched }, null)])];
}

function withNote(note: string, decision: Decision): Decision {
  return decision.kind === 'start' ? { ...decision, notes: [note, ...decision.notes] } : decision;
}
