import { fileLocation } from '../locations.ts';
import { openInput } from '../open-input.ts';
import type { SourceOptions } from '../source.ts';
import type { SourceInput } from '../source-input.ts';
import { RenamedKeys } from '../text/renamed-keys.ts';

/** The check for renamed JSON keys in the files of a source task. `open` is for those of an external system. */
export function listedKeys<File extends { readonly name: string }>(
  { plan: { spec }, index, fs }: SourceOptions,
  open?: (file: File) => SourceInput,
): RenamedKeys<File> {
  return new RenamedKeys({
    spec,
    index,
    isAtStart: !spec.sources[index].follow,
    open: async (file) => open?.(file) ?? openInput(fileLocation(spec, file.name), fs),
  });
}
