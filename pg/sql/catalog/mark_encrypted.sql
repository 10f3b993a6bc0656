-- MarkEncrypted: notes that queue $1 may hold encrypted segments. Locks the queue.
update waggle.queue
set options = options || '{"everEncrypted": true}', version = version + 1
where id = $1 and not options @> '{"everEncrypted": true}'
