import type { ExecutionContext } from 'ava';
import { SavedFolder } from '../../helpers/saved-folder.ts';
import { EditedQuery } from './edited-query.ts';

/**
 * Shares a first run among serial tests. The first caller runs `prepare` on the query `text`, and suspends the job.
 * Every caller gets the folder as it was then. The tests may append to its input, but must not replace that file.
 */
export function sharedQuery(
  text: string,
  prepare: (t: ExecutionContext, job: EditedQuery) => Promise<unknown>,
): (t: ExecutionContext) => Promise<EditedQuery> {
  let prepared: Promise<SavedFolder> | undefined;

  async function prepareFolder(t: ExecutionContext): Promise<SavedFolder> {
    const folder = new SavedFolder();
    process.once('exit', () => folder.remove());
    const job = new EditedQuery(t, text, folder.dir);
    await prepare(t, job);
    await job.suspend();
    job.database.close();
    folder.save();
    return folder;
  }

  return async (t) => {
    prepared ??= prepareFolder(t);
    const folder = await prepared;
    folder.restore();
    return new EditedQuery(t, null, folder.dir);
  };
}
