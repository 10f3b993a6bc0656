-- DeleteQueue, after the partitions and before the cursors: waits for the rounds of groups with key or message delivery.
select g.id from waggle.consumer_group g where g.queue_id = $1 and g.id < 0 order by g.id for update
