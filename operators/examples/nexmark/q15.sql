-- Bids, bidders and auctions of each day, overall and by price band.
SELECT
  strftime(b.at, '%Y-%m-%d') AS day,
  count(*) AS bids,
  count(*) FILTER (band = 'low') AS low_bids,
  count(*) FILTER (band = 'mid') AS mid_bids,
  count(*) FILTER (band = 'high') AS high_bids,
  count(DISTINCT bidder) AS bidders,
  count(DISTINCT bidder) FILTER (band = 'low') AS low_bidders,
  count(DISTINCT bidder) FILTER (band = 'mid') AS mid_bidders,
  count(DISTINCT bidder) FILTER (band = 'high') AS high_bidders,
  count(DISTINCT auction) AS auctions,
  count(DISTINCT auction) FILTER (band = 'low') AS low_auctions,
  count(DISTINCT auction) FILTER (band = 'mid') AS mid_auctions,
  count(DISTINCT auction) FILTER (band = 'high') AS high_auctions
FROM (
  SELECT *, CASE WHEN price < 10000 THEN 'low' WHEN price < 1000000 THEN 'mid' ELSE 'high' END AS band
  FROM 'bid.jsonl'
) AS b
GROUP BY day
