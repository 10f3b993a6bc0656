-- WriteSuspended: stores the sizes $2 of the suspended jobs of the queues $1. Locks their counters in the order of the queues.
with locked as materialized (
  select s.queue_id from waggle.queue_stat s where s.queue_id = any ($1::bigint[]) order by s.queue_id for no key update
)
update waggle.queue_stat s set suspended_bytes = ($2::bigint[])[array_position($1, s.queue_id)]
where s.queue_id = any (array(select queue_id from locked))
