/** What this command uploads with a cluster job. */
import { resolve } from 'node:path';
import { isLive } from '../control/index.ts';
import type { JobSpec } from '../job/index.ts';
import { collectPackage, type LocalPackage, type Service } from '../node/index.ts';
import type { Io } from './io.ts';
import type { Flags } from './options.ts';

/** @throws what `collectPackage` throws */
export async function packageFor(
  service: Service,
  spec: JobSpec,
  { io, flags }: { readonly io: Io; readonly flags: Flags },
): Promise<LocalPackage> {
  if (!flags.restart && (await continuesReleasedJob(service, spec))) return collectPackage(spec);
  const { data, keyFile, passwordFile, passphraseFile, from } = flags;
  const own = [data, keyFile, io.env.RAINSTORM_KEY_FILE, passwordFile, passphraseFile, from];
  const withheld = own.flatMap((path) => (path ? [resolve(io.cwd, path)] : []));
  return collectPackage(spec, { env: io.env, withheld });
}

/** Such a job keeps the rules by which it started, and nodes of its release may still run it. */
async function continuesReleasedJob(service: Service, spec: JobSpec): Promise<boolean> {
  const isStored = spec.stages.some(({ protocol }) => protocol === 'batch');
  if (isStored && spec.stages.some(({ part }) => part !== undefined)) return spec.dataFormat !== 4;
  const named = (await service.jobs()).filter(({ name }) => name === spec.name);
  const newest = named.sort((a, b) => b.submittedAt - a.submittedAt).at(0);
  if (newest === undefined) return false;
  const isContinued = isStored || isLive(newest.state) || newest.state === 'failed';
  return isContinued && (await service.spec(newest.job)).dataFormat !== 4;
}
