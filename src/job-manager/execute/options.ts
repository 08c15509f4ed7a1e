import type { InspectOptions } from '../inspect/options.ts';
import type { LetterRetry } from '../retry/letter-retry.ts';
import type { VersionKeeper } from '../versions/version-keeper.ts';

export interface ExecuteOptions extends InspectOptions {
  readonly letters: LetterRetry;
  readonly versions: VersionKeeper;
}
