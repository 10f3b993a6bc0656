-- StopWorker: records that worker $2 has left the queues $1. Locks its rows.
update waggle.task_worker set stopped = true, seen_at = now() where queue_id = any ($1::bigint[]) and worker = $2
