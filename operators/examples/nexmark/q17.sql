-- Price statistics of each auction and day.
SELECT
  auction,
  strftime(bid.at, '%Y-%m-%d') AS day,
  count(*) AS bids,
  count(*) FILTER (price < 10000) AS low_bids,
  count(*) FILTER (price BETWEEN 10000 AND 999999) AS mid_bids,
  count(*) FILTER (price >= 1000000) AS high_bids,
  min(price) AS lowest,
  max(price) AS highest,
  avg(price) AS average,
  sum(price) AS total
FROM 'bid.jsonl'
GROUP BY auction, day
