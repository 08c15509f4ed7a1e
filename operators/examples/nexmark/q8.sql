-- New users: people who registered and opened an auction in the same 10 s window.
SELECT p.id, name, time_bucket(INTERVAL '10 s', p.at) AS start
FROM timed('person.jsonl', 'at', late := '4s') AS p
SEMI JOIN timed('auction.jsonl', 'at', late := '4s') AS a
  ON seller = p.id AND time_bucket(INTERVAL '10 s', a.at) = time_bucket(INTERVAL '10 s', p.at)
