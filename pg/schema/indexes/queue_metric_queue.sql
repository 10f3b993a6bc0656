-- For reading the activity of some queues without passing that of the others.
create index concurrently if not exists queue_metric_queue on waggle.queue_metric (queue_id, minutes, bucket)
