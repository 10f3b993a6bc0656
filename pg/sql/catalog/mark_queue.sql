-- MarkQueue: merges $2 into the options of queue $1. Locks the queue's row.
update waggle.queue set options = options || $2::jsonb, version = version + 1
where id = $1 and not options @> $2::jsonb
