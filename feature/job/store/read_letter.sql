-- ReadLetter: the message at offset $3 of partition $2, from the dead letter or the replay of group $1. Locks nothing.
(select d.payload, d.sealed, coalesce(d.producer_sub, ''), d.message_id, d.transaction_id, d.pushed_at from waggle.dead_letter d
 where d.partition_id = $2 and d.record_offset = $3 and d.group_name = $1 limit 1)
union all
(select r.payload, r.sealed, coalesce(r.producer_sub, ''), r.message_id, r.transaction_id, r.pushed_at from waggle.replay r
 where r.partition_id = $2 and r.group_name = $1 and r.record_offset between $3 and $3 order by r.record_offset limit 1)
limit 1
