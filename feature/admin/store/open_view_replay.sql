-- FindReplay: the replay of group $1 at offset $3 of partition $2. The payload comes only if it begins with metadata. The error of a
-- woken job is that of a dead letter which it has not become. Locks nothing.
-- Before step 32 the table has no job, and that name means the null of before_step.
select r.group_name, r.message_id, r.transaction_id, r.sealed, case when substring(r.payload for 1) = '\x00'::bytea then r.payload end,
       case when r.woken then '' else substring(r.error for 2048) end
from waggle.consumer_group g
cross join (select null::uuid as job) before_step
cross join lateral (
  select r.*, job is not null as woken from waggle.replay r
  where r.partition_id = $2 and r.group_name = g.name and r.record_offset between $3 and $3
  order by r.record_offset limit 1
) r
where g.id = $1
