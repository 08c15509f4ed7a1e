-- Precedes each query. nexmark.py fills in the variables.
SET 'parallelism.default' = '$parallelism';
SET 'execution.checkpointing.mode' = 'EXACTLY_ONCE';
SET 'execution.checkpointing.interval' = '10s';
SET 'execution.checkpointing.dir' = 'file://$work/checkpoints';
SET 'restart-strategy.type' = 'none';
SET 'pipeline.object-reuse' = 'true';
SET 'table.local-time-zone' = 'UTC';

CREATE TABLE person (
  id BIGINT, name STRING, city STRING, state STRING, `at` TIMESTAMP_LTZ(3),
  WATERMARK FOR `at` AS `at` - INTERVAL '4' SECOND
) WITH ('connector' = 'filesystem', 'path' = '$data/person.jsonl', $json);

CREATE TABLE auction (
  id BIGINT, item STRING, seller BIGINT, category BIGINT, expires TIMESTAMP_LTZ(3), `at` TIMESTAMP_LTZ(3),
  WATERMARK FOR `at` AS `at` - INTERVAL '4' SECOND
) WITH ('connector' = 'filesystem', 'path' = '$data/auction.jsonl', $json);

CREATE TABLE bid (
  auction BIGINT, bidder BIGINT, price BIGINT, channel STRING, `at` TIMESTAMP_LTZ(3),
  WATERMARK FOR `at` AS `at` - INTERVAL '4' SECOND
) WITH ('connector' = 'filesystem', 'path' = '$bids', $json);
