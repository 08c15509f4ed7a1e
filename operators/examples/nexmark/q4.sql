-- The mean winning price of each category.
SELECT category, avg(price) AS average
FROM (
  SELECT category, max(price) AS price
  FROM 'auction.jsonl' AS a JOIN 'bid.jsonl' AS b ON b.auction = a.id AND b.at BETWEEN a.at AND a.expires
  GROUP BY a.id, category
)
GROUP BY category
