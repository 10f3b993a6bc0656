-- DeleteQueue, under the lock of queue $1: deletes the workers and figures of its tasks.
with workers as (
  delete from waggle.task_worker where queue_id = $1
)
delete from waggle.task_metric where queue_id = $1
