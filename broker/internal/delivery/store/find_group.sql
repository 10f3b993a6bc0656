-- FindGroup: runs at any schema step. Locks nothing.
select g.queue_id, g.name from waggle.consumer_group g where g.id = $1
