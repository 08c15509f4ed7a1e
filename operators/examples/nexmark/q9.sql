-- The winning bid of each auction.
SELECT DISTINCT ON (a.id) a.id AS auction, item, seller, category, bidder, price, b.at
FROM 'auction.jsonl' AS a JOIN 'bid.jsonl' AS b ON b.auction = a.id AND b.at BETWEEN a.at AND a.expires
ORDER BY a.id, price DESC, b.at
