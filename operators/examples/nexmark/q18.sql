-- The latest bid of each bidder on each auction.
SELECT * FROM 'bid.jsonl' QUALIFY row_number() OVER (PARTITION BY bidder, auction ORDER BY bid.at DESC) = 1
