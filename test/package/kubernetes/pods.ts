/**
 * Stands in for a kubelet and the cluster's DNS: runs the pods of a StatefulSet with its arguments, user and mounts.
 * Each start gets a new network namespace and address. The packaged executable takes the place of the image.
 */
import { execFileSync } from 'node:child_process';
import { chmodSync, chownSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { Network } from '../../cluster/network.ts';
import { until } from '../../helpers/poll.ts';
import { type Ended, type Running, startProcess } from '../../helpers/processes.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';
import { EXECUTABLE } from '../installation.ts';
import { statefulSetOf } from './chart.ts';

const DEADLINE_MS = 600_000;
const PLACES = 7;
/** The place of commands and probes. */
const OUTSIDE = 1;

/** By the name of a Secret or ConfigMap, its entries. */
type Objects = Readonly<Record<string, Readonly<Record<string, string>>>>;

export class Pods {
  readonly #t: ExecutionContext;
  readonly #dir: string;
  readonly #network = Network.make(PLACES);
  readonly #set: ReturnType<typeof statefulSetOf>;
  readonly #objects: Objects;
  readonly #running = new Map<number, { place: number; process: Running }>();
  #lastPlace = OUTSIDE;

  constructor(t: ExecutionContext, values: object, objects: Objects) {
    this.#t = t;
    this.#dir = tmpDir(t);
    this.#set = statefulSetOf(values);
    this.#objects = objects;
    t.teardown(() => this.#network.close());
    mkdirSync(join(this.#dir, 'root'));
    this.#publishNames();
  }

  /** The name of a pod in DNS. */
  hostOf(ordinal: number): string {
    return `rs-${ordinal}.${this.#set.spec.serviceName}.streams.svc`;
  }

  /** The folder that a pod, or the `client`, has at /data. */
  volumeOf(pod: number | 'client'): string {
    return this.#folder(`${pod}-data`);
  }

  start(ordinal: number): void {
    const place = ++this.#lastPlace;
    const args = this.#container.args.map((arg) => arg.replace('$(POD_NAME)', `rs-${ordinal}`));
    this.#running.set(ordinal, { place, process: this.#run(ordinal, place, args) });
    this.#publishNames();
  }

  /** Sends SIGTERM to the pod's first process. */
  terminate(ordinal: number): Promise<Ended> {
    const { pid, ended } = this.#running.get(ordinal).process;
    process.kill(Number(execFileSync('pgrep', ['-P', String(pid)])), 'SIGTERM');
    this.#running.delete(ordinal);
    this.#publishNames();
    return ended;
  }

  /** The HTTP status; 0 without an answer. */
  async probe(ordinal: number, kind: 'livenessProbe' | 'readinessProbe'): Promise<number> {
    const { path, port } = this.#container[kind].httpGet;
    const { containerPort } = this.#container.ports.find(({ name }) => name === port);
    const address = this.#network.addressOf(this.#running.get(ordinal).place);
    const curl = ['curl', '-s', '--noproxy', '*', '-m', '5', '-w', '%{http_code}'];
    const words = [...this.#network.prefix(OUTSIDE), ...curl, `${address}:${containerPort}${path}`];
    return Number((await startProcess(this.#t, words, { cwd: this.#dir }).ended).stdout);
  }

  async until(ordinal: number, kind: 'livenessProbe' | 'readinessProbe'): Promise<void> {
    const { process: pod } = this.#running.get(ordinal);
    await until(async () => (await this.probe(ordinal, kind)) === 200, {
      what: `the ${kind} of pod ${ordinal}`,
    }).catch((error: unknown) => {
      throw new Error(`pod ${ordinal} has printed:\n${pod.stderr()}`, { cause: error });
    });
  }

  /** Runs a command in a further pod with the same mounts. It must succeed. */
  async command(args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.#run('client', OUTSIDE, args).ended;
    if (code !== 0) throw new Error(`rainstorm ${args.join(' ')} exited with ${code}: ${stderr}`);
    return stdout;
  }

  get #pod() {
    return this.#set.spec.template.spec;
  }

  get #container() {
    return this.#pod.containers[0];
  }

  #publishNames(): void {
    const lines = [...this.#running].map(
      ([ordinal, { place }]) => `${this.#network.addressOf(place)} ${this.hostOf(ordinal)}\n`,
    );
    writeFileSync(join(this.#dir, 'hosts'), `127.0.0.1 localhost\n${lines.join('')}`);
  }

  #run(pod: number | 'client', place: number, args: readonly string[]): Running {
    const { runAsUser, runAsGroup } = this.#pod.securityContext;
    const { volumeMounts, workingDir, env } = this.#container;
    const mounts = volumeMounts.map(
      ({ name, mountPath, readOnly }) =>
        `${this.#volume(name, pod, place)}:${mountPath}:${readOnly ? 'ro' : 'rw'}`,
    );
    const variables = env.map(({ name, value }) => `${name}=${value ?? `rs-${pod}`}`);
    const words = [
      ...this.#network.prefix(place),
      ...['unshare', '--mount', '--pid', '--fork', '--kill-child'],
      ...[join(import.meta.dirname, 'pod.sh'), join(this.#dir, 'root')],
      ...[`${runAsUser}:${runAsGroup}`, workingDir, ...mounts],
      ...[`${join(this.#dir, 'hosts')}:/etc/hosts:ro`, `${EXECUTABLE}:/opt/rainstorm:ro`, '--'],
      ...['env', '-i', 'PATH=/usr/bin', ...variables, '/opt/rainstorm', ...args],
    ];
    return startProcess(this.#t, words, { cwd: this.#dir, deadlineMs: DEADLINE_MS });
  }

  /** A claim outlives its pod, and an `emptyDir` does not. The files of a Secret belong to root. */
  #volume(name: string, pod: number | 'client', place: number): string {
    const volume = this.#pod.volumes.find((each) => each.name === name);
    if (volume === undefined) return this.volumeOf(pod);
    const folder = this.#folder(`${place}-${name}`);
    const object = volume.secret?.secretName ?? volume.configMap?.name;
    for (const [key, text] of Object.entries(this.#objects[object] ?? {})) {
      writeFileSync(join(folder, key), text);
      chownSync(join(folder, key), 0, this.#pod.securityContext.fsGroup);
      chmodSync(join(folder, key), volume.secret?.defaultMode ?? 0o644);
    }
    return folder;
  }

  #folder(name: string): string {
    const folder = join(this.#dir, name);
    mkdirSync(folder, { recursive: true });
    chownSync(folder, 0, this.#pod.securityContext.fsGroup);
    chmodSync(folder, 0o2775);
    return folder;
  }
}
