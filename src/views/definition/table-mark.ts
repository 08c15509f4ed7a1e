/** The comment on a table that a job has created. Only such a table is ever altered. */
export const OWN_TABLE_MARK = 'Created by RainStorm, which adds a column for each new field';

/** Each schema into which a job writes has this table. */
export const PROGRESS_TABLE = 'rainstorm_progress';
