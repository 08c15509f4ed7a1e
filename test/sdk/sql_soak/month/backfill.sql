CREATE VIEW events AS
  SELECT id, ts, kind, cents, build, props
  FROM timed('${KAFKA}/events', 'ts', late := '10m', history := '${ARCHIVE}/', key := 'id')
  QUALIFY row_number() OVER (PARTITION BY id, ts ORDER BY ts) = 1;

SELECT epoch_ms(window_start) AS day, build, count(*) AS n, sum(cents) AS cents, sum(props.load) AS load
FROM tumble(events, ts, INTERVAL '1 day') GROUP BY window_start, build
