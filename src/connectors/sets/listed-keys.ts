import { readsNewFiles } from '../../job/index.ts';
import { fileLocation } from '../locations.ts';
import { openInput } from '../open-input.ts';
import type { SourceOptions } from '../source.ts';
import type { SourceInput } from '../source-input.ts';
import { RenamedKeys } from '../text/renamed-keys.ts';
import { knownKeys } from './known-keys.ts';

/** The check for renamed JSON keys in the files of a source task. `open` is for those of an external system. */
export function listedKeys<File extends { readonly name: string }>(
  { plan: { id, spec }, index, fs }: SourceOptions,
  open?: (file: File) => SourceInput,
): RenamedKeys<File> {
  const { file, follow } = spec.sources[index];
  return new RenamedKeys({
    spec,
    index,
    isAtStart: !follow,
    known: follow || readsNewFiles(spec) ? knownKeys(fs, id, file) : null,
    open: async (listed) => open?.(listed) ?? openInput(fileLocation(spec, listed.name), fs),
  });
}
