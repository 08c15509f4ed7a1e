import type { JobCard } from '../view.ts';
import type { Api } from './api.ts';

/** What every tab of the job panel receives. */
export interface TabProps {
  readonly api: Api;
  readonly card: JobCard;
}

export interface CommandProps extends TabProps {
  /** What a suggested command needs to reach the job. */
  readonly reach: string;
}
