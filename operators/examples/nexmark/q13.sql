-- Bids joined with a side table.
SELECT auction, bidder, price, bid.at, value FROM 'bid.jsonl' JOIN 'side.jsonl' ON key = auction % 1000
