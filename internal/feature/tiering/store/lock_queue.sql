-- Before bodies move: whether queue $1 is tiered, and whether its format has references. Share-locks the queue.
select q.options @> '{"storage": "tiered"}', q.write_format >= 5 from waggle.queue q where q.id = $1::bigint for share
