-- ReadMessages: the messages of up to $6 suspended and woken jobs in partition $3 of queue $2 of tenant $1, from offset $4 and before
-- $5, until they exceed $7 bytes. Locks nothing.
select r.queue_id, r.partition_id, r.record_offset, r.message_id, r.transaction_id, r.pushed_at, r.sealed, r.payload
from (
  select r.*, sum(octet_length(r.payload)) over (order by r.record_offset) - octet_length(r.payload) as before
  from (select q.id from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = $2 order by q.tenant limit 1) q
  cross join lateral (select p.id from waggle.partition p where p.queue_id = q.id and p.name = $3 limit 1) p
  cross join lateral (
    select * from waggle.replay r
    where r.partition_id = p.id and r.group_name = 'tasks' and r.record_offset >= $4 and r.record_offset < $5
      and (r.job is null) is false
    order by r.record_offset limit $6::int
  ) r
) r
where r.before < $7::int order by r.record_offset
