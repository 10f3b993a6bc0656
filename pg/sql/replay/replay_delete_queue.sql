-- DeleteQueue, under the locks of its groups and cursors: deletes the replays of queue $1.
delete from waggle.replay where queue_id = $1
