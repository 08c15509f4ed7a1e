/** Renders the Helm chart, and runs the programs of `servers/kubernetes.sh`. */
import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { projectRoot } from '../../helpers/processes.ts';

export const SCRIPT = join(projectRoot, 'test', 'servers', 'kubernetes.sh');
const CHART = join(projectRoot, 'scripts', 'container', 'chart');

export const kubernetesMissing =
  spawnSync(SCRIPT, ['check']).status === 0
    ? null
    : 'Kubernetes and Helm are not installed; run test/servers/kubernetes.sh install';

/** Its output. @throws Error with its messages, if it fails */
export function tool(name: 'helm' | 'kubectl', args: readonly string[], input = ''): string {
  const bin = execFileSync(SCRIPT, ['bin'], { encoding: 'utf8' }).trim();
  return execFileSync(join(bin, name), args, { input, encoding: 'utf8', stdio: 'pipe' });
}

/** The manifests of the release `rs` in the namespace `streams`. */
export function render(values: object): string {
  const all = JSON.stringify({ image: { repository: 'rainstorm' }, ...values });
  return tool('helm', ['template', 'rs', CHART, '--namespace', 'streams', '--values', '-'], all);
}

export function statefulSetOf(values: object) {
  const manifests = parseAllDocuments(render(values)).map((document) => document.toJS());
  return manifests.find((manifest) => manifest?.kind === 'StatefulSet');
}
