-- Before bodies move: whether queue $1 is tiered, and whether its format has references. Share-locks the queue.
select (q.options ->> 'storage' in ('tiered', 'direct')) is true, q.write_format >= 5
from waggle.queue q where q.id = $1::bigint for share
