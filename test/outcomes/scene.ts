/** A job's folder, source and sink, and what a user does with them. */
import { PASSWORD } from '../connectors/postgres/server.ts';
import type { Program } from '../crash/program.ts';
import type { Combination } from './combination.ts';
import { type Command, Folder, type Job, PRINTED } from './folder.ts';
import { programOf } from './program.ts';
import type { Servers } from './servers.ts';
import { openSink, type Sink } from './sinks.ts';
import { openSource, PIPED, type Source } from './sources.ts';

/** A run names the job by the beginning of its id once that is accepted. */
const ACCEPTED = /^job \w+ \([0-9a-f]{8}\)/m;

export class Scene {
  readonly folder: Folder;
  source!: Source;
  sink!: Sink;
  /** The words after `run`. */
  words: readonly string[] = [];
  readonly #setup: Combination;

  constructor(setup: Combination, program: Program) {
    this.folder = new Folder(program);
    this.#setup = setup;
  }

  async open(servers: Servers): Promise<void> {
    this.source = await openSource(this.#setup.source, this.folder, servers);
    this.sink = await openSink(this.#setup.sink, this.folder, servers);
    this.writeProgram('-');
  }

  get isPiped(): boolean {
    return this.source.url === '-';
  }

  writeProgram(change: string): void {
    const { kind, state } = this.#setup;
    const { file, text, words } = programOf({ kind, source: this.source, sink: this.sink, change });
    if (this.folder.read(file) !== text) this.folder.write(file, text);
    this.words = state === 'strict' ? [...words, '--strict'] : words;
  }

  /** Starts a command that may run the job. Its stdin stays open. */
  start(words: readonly string[], variables: Record<string, string> = {}): Command {
    const command = this.folder.start(words, { PGPASSWORD: PASSWORD, ...variables });
    if (words[0] === 'update') return command;
    command.child.stdout.on('data', (text: string) => this.folder.append(PRINTED, text));
    if (this.isPiped && words[0] === 'run') command.child.stdin.write(this.folder.read(PIPED));
    return command;
  }

  run(flags: readonly string[] = [], variables: Record<string, string> = {}): Command {
    return this.start(['run', ...this.words, ...flags], variables);
  }

  /** Adds a row to the source while `run` reads it. */
  async feed(run: Command, row: string): Promise<void> {
    await this.source.add(row);
    if (this.isPiped) run.child.stdin.write(`${row}\n`);
  }

  /** Waits until the sink has a row with the key of `row`, or `run` has ended. */
  async untilShown(run: Command, row: string): Promise<void> {
    const prefix = `${row.split(',')[0]}:`;
    await run.until(`the result of ${row}`, async () => {
      const rows = (await this.sink.rows()) ?? [];
      return rows.some((text) => text.startsWith(prefix));
    });
  }

  /** Waits until `look` is true for the jobs, or `run` has ended. */
  async untilJobs(run: Command, look: (jobs: Job[]) => boolean): Promise<void> {
    // An earlier question could take the data directory before the run does.
    await run.until('the job to be accepted', () => ACCEPTED.test(run.stderr));
    await run.until(`jobs for which ${look}`, async () => look(await this.folder.jobs()));
  }
}
