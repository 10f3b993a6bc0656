-- DeleteBuried: the dead letters of partition $1 of tenant $2 whose transaction id is $3 or message id $4. Locks them in
-- id order.
-- A message that fails again meanwhile keeps its new dead letter, as if that had come after the deletion.
with found as materialized (
  select d.ctid as place, q.name as queue from waggle.dead_letter d
  cross join lateral (select q.tenant, q.name from waggle.queue q where q.id = d.queue_id limit 1) q
  where d.partition_id = $1 and q.tenant = $2 and (d.transaction_id = $3 or d.message_id = $4)
  order by d.id + 0 for update of d
), deleted as (
  delete from waggle.dead_letter where ctid = any (array(select place from found))
)
select queue from found
