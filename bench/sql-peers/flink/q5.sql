CREATE TABLE results (`start` TIMESTAMP(3), auction BIGINT, bids BIGINT)
WITH ('connector' = 'filesystem', 'path' = '$work/results', $json);

CREATE VIEW counts AS
SELECT window_start, window_end, auction, count(*) AS bids
FROM HOP(TABLE bid, DESCRIPTOR(`at`), INTERVAL '2' SECOND, INTERVAL '10' SECOND)
GROUP BY window_start, window_end, auction;

-- A window join, because a window Top-N cannot keep ties.
INSERT INTO results
SELECT c.window_start, auction, bids
FROM counts AS c
JOIN (SELECT window_start, window_end, max(bids) AS most FROM counts GROUP BY window_start, window_end) AS m
  ON c.window_start = m.window_start AND c.window_end = m.window_end AND bids = most;
