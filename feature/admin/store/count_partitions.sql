-- CountPartitions: the partitions of queue $1. Locks nothing.
select count(*) from waggle.partition where queue_id = $1
