/** Whether the nodes of a cluster see each other, judged by the member list of each. Pure. */
import * as z from 'zod';

const memberRows = z.array(
  z.object({ id: z.string(), address: z.string(), status: z.string(), isSelf: z.boolean() }),
);
const controlRow = z.object({ leader: z.string().nullable() });

export type Member = z.infer<typeof memberRows>[number];

/** The cluster as the node of one host sees it. */
export type View =
  | {
      readonly kind: 'answers';
      readonly name: string;
      readonly members: readonly Member[];
      readonly leader: string | null;
    }
  | { readonly kind: 'silent'; readonly name: string; readonly says: string };

/** Reads what `members --json` and `voters --json` have printed on the host `name`. */
export function readView(name: string, members: string, voters: string): View {
  const [rows, control] = [
    memberRows.safeParse(parseJson(members)),
    controlRow.safeParse(parseJson(voters)),
  ];
  if (!rows.success || !control.success) {
    return { kind: 'silent', name, says: 'it runs an incompatible version' };
  }
  return { kind: 'answers', name, members: rows.data, leader: control.data.leader };
}

/** Null when `text` is not JSON. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

/** The row of the node itself. */
export function selfOf(view: View): Member | null {
  return view.kind === 'silent' ? null : (view.members.find(({ isSelf }) => isSelf) ?? null);
}

/** The problems of a cluster until each node lists all others as alive and knows the leader. */
export function troubles(views: readonly View[]): string[] {
  const problems = views.flatMap((view) => {
    if (view.kind === 'silent') return [`${view.name} does not answer (${view.says})`];
    const alive = new Set(view.members.filter((row) => row.status === 'alive').map(({ id }) => id));
    const others = views.filter((other) => other !== view && other.kind === 'answers');
    const missed = others.filter((other) => !alive.has(selfOf(other)?.id ?? ''));
    const unseen = missed.map((other) => `${view.name} does not list ${other.name} as alive`);
    if (unseen.length > 0 || view.leader !== null) return unseen;
    return [`${view.name} has no leader`];
  });
  const leaders = new Set(views.map((view) => (view.kind === 'answers' ? view.leader : null)));
  if (problems.length > 0 || leaders.size <= 1) return problems;
  return [
    `the nodes have different leaders (${[...leaders].join(' and ')}), as separate clusters would`,
  ];
}
