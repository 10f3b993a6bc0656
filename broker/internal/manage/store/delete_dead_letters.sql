-- DeleteDeadLetters: up to $4 dead letters of the queue $2 of tenant $1, of group $3 where given, oldest first. Locks
-- them in that order. Spares a queue whose row ID is not $5, unless that is 0, and letters that failed from $6 on.
-- A message that fails again meanwhile keeps its new dead letter, as if that had come after the deletion.
with queue as materialized (
  select q.id from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = $2 and $5::bigint in (0, q.id)
  order by q.tenant limit 1
), of_queue as materialized (
  select d.ctid as place from waggle.dead_letter d where d.queue_id = (select id from queue) and $3::text is null
    and d.failed_at < coalesce($6::timestamptz, 'infinity')
  order by d.failed_at, d.id limit $4 for update
), of_group as materialized (
  select d.ctid as place from waggle.dead_letter d where d.queue_id = (select id from queue) and d.group_name = $3::text
    and d.failed_at < coalesce($6::timestamptz, 'infinity')
  order by d.failed_at, d.id limit $4 for update
), found as (
  select place from of_queue union all select place from of_group
), deleted as (
  delete from waggle.dead_letter where ctid = any (array(select place from found))
)
select from found
