-- Bids on auctions of category 10, with their auction.
SELECT b.auction, bidder, price, b.at, item, seller
FROM 'bid.jsonl' AS b JOIN 'auction.jsonl' AS a ON a.id = b.auction
WHERE category = 10
