-- RequireUndos: the group tasks of queue $1, unless it looks for undos. Locks nothing.
select g.id from (select g.id, g.undoes from waggle.consumer_group g where g.queue_id = $1 and g.name = 'tasks' limit 1) g where not g.undoes
