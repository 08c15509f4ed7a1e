CREATE TABLE results (auction BIGINT, bidder BIGINT, price BIGINT, `at` TIMESTAMP_LTZ(3))
WITH ('connector' = 'filesystem', 'path' = '$work/results', $json);

CREATE VIEW windowed AS SELECT * FROM TUMBLE(TABLE bid, DESCRIPTOR(`at`), INTERVAL '10' SECOND);

-- A window join, because a window Top-N cannot keep ties.
INSERT INTO results
SELECT auction, bidder, price, `at`
FROM windowed AS b
JOIN (SELECT window_start, window_end, max(price) AS highest FROM windowed GROUP BY window_start, window_end) AS m
  ON b.window_start = m.window_start AND b.window_end = m.window_end AND price = highest;
