-- Currency conversion.
SELECT auction, bidder, price * 0.908 AS price, bid.at FROM 'bid.jsonl'
