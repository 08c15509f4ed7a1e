/** When `--from-now --keep-state` gives all state to corrected expressions (`sql/edit/repair.py`). */
import type { JobRecord } from '../../control/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import { deadLettersFileName } from '../../job/index.ts';
import type { EditFacts } from '../resolve/edit-facts.ts';

/** Once a row has failed, the old query must not finish its windows, because it would fail again. */
export async function repairMode(fs: FileSystem, record: JobRecord): Promise<EditFacts['repair']> {
  const letterBytes = (await lengthOf(fs, deadLettersFileName(record.job))) ?? 0;
  return record.state === 'failed' || letterBytes > 0 ? 'if-possible' : 'if-refused';
}
