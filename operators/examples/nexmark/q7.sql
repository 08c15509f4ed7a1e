-- The highest bids of each 10 s window.
SELECT auction, bidder, price, b.at
FROM timed('bid.jsonl', 'at', late := '4s') AS b
QUALIFY price = max(price) OVER (PARTITION BY time_bucket(INTERVAL '10 s', b.at))
