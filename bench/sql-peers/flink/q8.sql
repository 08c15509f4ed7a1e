CREATE TABLE results (id BIGINT, name STRING, `start` TIMESTAMP(3))
WITH ('connector' = 'filesystem', 'path' = '$work/results', $json);

INSERT INTO results
SELECT id, name, window_start
FROM (SELECT * FROM TUMBLE(TABLE person, DESCRIPTOR(`at`), INTERVAL '10' SECOND)) AS p
WHERE EXISTS (
  SELECT * FROM (SELECT * FROM TUMBLE(TABLE auction, DESCRIPTOR(`at`), INTERVAL '10' SECOND)) AS a
  WHERE a.seller = p.id AND a.window_start = p.window_start AND a.window_end = p.window_end
);
