import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** A job's temporary folder, and a copy of it to return to. Save and restore it only while no job runs there. */
export class SavedFolder {
  /** Holds the folder and its copy. */
  readonly root = mkdtempSync(join(tmpdir(), 'rainstorm-saved-'));
  readonly dir = join(this.root, 'job');
  readonly #copy = join(this.root, 'copy');

  constructor() {
    mkdirSync(this.dir);
  }

  save(): void {
    execFileSync('cp', ['-a', this.dir, this.#copy]);
  }

  /** Files are overwritten in place, because a job knows its folder by its path, and a log by its inode. */
  restore(): void {
    for (const name of readdirSync(this.dir)) {
      if (name === '.rainstorm' || !existsSync(join(this.#copy, name)))
        rmSync(join(this.dir, name), { recursive: true });
    }
    execFileSync('cp', ['-a', `${this.#copy}/.`, this.dir]);
  }

  remove(): void {
    rmSync(this.root, { recursive: true, force: true, maxRetries: 10 });
  }
}
