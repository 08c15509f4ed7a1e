CREATE TABLE results (auction BIGINT, bidder BIGINT, price DECIMAL(23, 3), `at` TIMESTAMP_LTZ(3))
WITH ('connector' = 'filesystem', 'path' = '$work/results', $json);

INSERT INTO results SELECT auction, bidder, price * 0.908, `at` FROM bid;
