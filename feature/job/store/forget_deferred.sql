-- QueueForgetDeferred: deletes the records of the message IDs $3 in queue $2 of tenant $1. Locks them, after timers.
delete from waggle.deferred_job
where ctid = any (array(
  select (select d.ctid from waggle.deferred_job d where d.tenant = $1 and d.queue = $2 and d.message_id = i.id limit 1)
  from unnest($3::uuid[]) as i (id)))
