CREATE VIEW raw AS
  FROM timed(source('${KAFKA}/events', types := {id: 'BIGINT'}), 'ts', late := '10m');

CREATE VIEW unique_events AS
  SELECT id, ts, visitor, kind, cents, agent, build, props FROM raw
  QUALIFY row_number() OVER (PARTITION BY id, ts ORDER BY ts) = 1;

CREATE VIEW events AS
  SELECT e.*, coalesce(plan, 'none') AS plan, split_part(agent, '/', 2)::INTEGER AS version
  FROM unique_events e LEFT JOIN lookup('plans.csv') USING (visitor);

COPY (SELECT *, ts::DATE AS day FROM events)
  TO '${ARCHIVE}/?roll.every=5s' (format 'parquet', partition_by (day));

COPY (SELECT id FROM late(raw)) TO 'late.jsonl';

COPY (SELECT plan, version, count(*) AS n, sum(cents) AS cents FROM events GROUP BY plan, version)
  TO 'sqlite:app.db/totals';

COPY (SELECT kind, count(*) AS n FROM events GROUP BY kind) TO 'sqlite:kinds.db/kinds';

CREATE VIEW steps AS
  SELECT window_start, visitor,
    min(ts) FILTER (kind = 'view') AS viewed, max(ts) FILTER (kind = 'buy') AS bought
  FROM tumble(events, ts, INTERVAL '1 hour') GROUP BY window_start, visitor;

COPY (
  SELECT epoch_ms(window_start) AS hour, count(viewed) AS viewers, count(*) FILTER (viewed < bought) AS buyers
  FROM steps GROUP BY window_start
) TO 'funnel.jsonl';

SELECT visitor, epoch_ms(window_start) AS began, count(*) AS length
FROM session(events, ts, INTERVAL '30 minutes', key := visitor)
GROUP BY visitor, window_start, window_end
