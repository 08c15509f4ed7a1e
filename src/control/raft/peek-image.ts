import { assert, fault, isFault, reasonOf } from '../../core/index.ts';
import { type Disk, diskFault, errorCode, peekLog } from '../../storage/index.ts';
import { addRecord, decodeHeader, decodeRecord, type Image } from './record.ts';

/**
 * Reads a voter's log without opening or repairing it; null if there is none.
 * @throws CONTROL_LOG_INVALID, LOG_CORRUPT, DISK_FAILED
 */
export async function peekImage(disk: Disk, dir: string): Promise<Image | null> {
  try {
    return await peekLog(disk, dir, async ({ header, entries }) => {
      const image = decodeHeader(header);
      for await (const payload of entries()) {
        const isAdded = addRecord(image, decodeRecord(payload));
        assert(isAdded, 'a record does not continue those before it');
      }
      return image;
    });
  } catch (error) {
    if (isFault(error, 'LOG_CORRUPT')) throw error;
    if (errorCode(error).startsWith('E')) throw diskFault(error, 'reading', dir);
    throw fault('CONTROL_LOG_INVALID', { dir, reason: reasonOf(error) }, error);
  }
}
