-- Pass-through: every bid.
SELECT auction, bidder, price, bid.at FROM 'bid.jsonl'
