/**
 * Local input files that were uploaded with a job of a cluster.
 *
 * U1. The source keeps the path that the user wrote, so records have the keys of a local run.
 * U2. The files belong to the job, and are removed with its logs. No other job reads them, so no later
 *     run can find a stale or incomplete copy.
 * U3. Uploads are not part of the fingerprint: the same command finds its unfinished job without them.
 */
import * as z from 'zod';

export const uploadSchema = z.strictObject({
  /** The `file` of its source. */
  path: z.string(),
  /** The job that has the files. */
  job: z.string().regex(/^[0-9a-f]{32}$/),
  /** Distinguishes the uploads of that job. */
  number: z.int().min(0),
  /** What all of its paths begin with; empty, or ends with a slash. */
  root: z.string(),
  /** Whether `path` is a folder or a pattern. */
  isSet: z.boolean(),
  files: z.int().min(1),
  bytes: z.int().min(0),
  /** SHA-256 of the names and contents. */
  digest: z.string(),
});

export type Upload = Readonly<z.infer<typeof uploadSchema>>;

/** What the HyDFS names of the files of `upload` begin with. */
export function uploadFolder({ job, number }: Pick<Upload, 'job' | 'number'>): string {
  return `jobs/${job}/upload-${number}/`;
}

/** The HyDFS name of the file of `upload` that has the local path `path`. */
export function uploadedName(
  upload: Pick<Upload, 'job' | 'number' | 'root'>,
  path: string,
): string {
  return uploadFolder(upload) + path.slice(upload.root.length);
}

/** The upload of the source `file`, if it has one. */
export function uploadOf(
  { uploads }: { readonly uploads?: readonly Upload[] | undefined },
  file: string,
): Upload | undefined {
  return uploads?.find(({ path }) => path === file);
}
