/**
 * Starts a transaction of the sink. Its settings are local, so none stays on a pooled session. Delivered results are trimmed
 * from the job's log, so a commit must be durable. The server's statement and transaction timeouts stay in force: a batch
 * that exceeds one is split.
 */
export const BEGIN = `BEGIN ISOLATION LEVEL READ COMMITTED;
  SELECT set_config('lock_timeout', '5s', true), set_config('idle_in_transaction_session_timeout', '60s', true),
    CASE current_setting('synchronous_commit') WHEN 'off' THEN set_config('synchronous_commit', 'on', true) END`;
