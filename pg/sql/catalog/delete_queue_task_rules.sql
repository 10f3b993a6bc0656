-- DeleteQueue, under the locks of queue $1 and its groups $2: deletes its tasks and the balances of their rates.
with rates as (
  delete from waggle.task_rate where group_id = any ($2::bigint[])
)
delete from waggle.task where queue_id = $1
