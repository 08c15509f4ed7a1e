-- The ten highest bids of each auction.
SELECT auction, bidder, price, bid.at, row_number() OVER (PARTITION BY auction ORDER BY price DESC, bid.at) AS rank
FROM 'bid.jsonl'
QUALIFY rank <= 10
