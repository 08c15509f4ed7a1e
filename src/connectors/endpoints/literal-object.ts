/** Checks whether an S3 source that is read as a pattern needs `pattern=true` for that. */
import { present } from '../../core/index.ts';
import type { JobPlan } from '../../job/index.ts';
import { withPatience } from '../external/patience.ts';
import { Bucket } from '../s3/bucket.ts';
import { selectionOf } from '../s3/find-objects.ts';
import type { CheckedSource } from '../s3/object-list.ts';
import { parseS3Url, type S3SourceOptions } from '../s3/options.ts';
import { boundSource, type ConnectorHost } from './endpoints.ts';

/**
 * Whether the server of a stored job has an object whose key is the source's pattern itself.
 * @throws CONNECTOR_UNAVAILABLE, CONNECTOR_FAILED, SECRET_MISSING
 */
export async function hasLiteralObject(
  job: Pick<JobPlan, 'id' | 'spec'>,
  index: number,
  host: ConnectorHost,
): Promise<boolean> {
  const bound = present(boundSource(job, index), 'an S3 source has a connector');
  const stop = new AbortController();
  try {
    return await withPatience(bound.endpoint, host.clock, async (onAnswer) => {
      const context = bound.context({ ...host, onAnswer }, stop.signal);
      const { server } = context.checked as CheckedSource;
      const bucket = new Bucket(
        { ...context, options: context.options as S3SourceOptions },
        server,
      );
      const { kind } = await selectionOf(bucket, parseS3Url(context.url).key, 'auto');
      return kind === 'object';
    });
  } finally {
    stop.abort();
  }
}
