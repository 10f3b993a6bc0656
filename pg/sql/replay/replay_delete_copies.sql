-- DeleteQueue, under the locks of its partitions: forgets where the replayed jobs of queue $1 have gone. Needs schema step 31.
delete from waggle.replayed_job where queue_id = $1
