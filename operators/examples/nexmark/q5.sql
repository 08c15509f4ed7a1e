-- Hot items: the auctions with the most bids in each 10 s window, hopping by 2 s.
SELECT time_bucket(INTERVAL '2 s', b.at) - to_seconds(back) AS start, auction, count(*) AS bids
FROM timed('bid.jsonl', 'at', late := '4s') AS b, range(0, 10, 2) AS hops(back)
GROUP BY start, auction
QUALIFY bids = max(bids) OVER (PARTITION BY start)
