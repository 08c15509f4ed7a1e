-- The sessions of each bidder. A pause of 10 s ends one.
WITH marked AS (
  SELECT bidder, bid.at AS ts, ts - lag(ts) OVER (PARTITION BY bidder ORDER BY ts) >= INTERVAL '10 s' AS is_new
  FROM 'bid.jsonl'
), numbered AS (
  SELECT bidder, ts, count(*) FILTER (is_new) OVER (PARTITION BY bidder ORDER BY ts) AS session FROM marked
)
SELECT bidder, min(ts) AS start, max(ts) AS "end", count(*) AS bids FROM numbered GROUP BY bidder, session
