SET 'table.exec.mini-batch.enabled' = 'true';
SET 'table.exec.mini-batch.allow-latency' = '2s';
SET 'table.exec.mini-batch.size' = '50000';

-- The averages change, so the file needs a changelog format.
CREATE TABLE results (category BIGINT, average DOUBLE)
WITH ('connector' = 'filesystem', 'path' = '$work/results', 'format' = 'debezium-json');

INSERT INTO results
SELECT category, avg(CAST(price AS DOUBLE))
FROM (
  SELECT category, max(price) AS price
  FROM auction AS a JOIN bid AS b ON b.auction = a.id AND b.`at` BETWEEN a.`at` AND a.expires
  GROUP BY a.id, category
)
GROUP BY category;
