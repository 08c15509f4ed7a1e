-- Local item suggestion: who sells in category 10 in three states.
SELECT name, city, state, auction.id AS auction
FROM 'auction.jsonl' JOIN 'person.jsonl' ON person.id = seller
WHERE category = 10 AND state IN ('OR', 'ID', 'CA')
