-- FindTarget: queue $2 of tenant $1, its partition $3 and its key index. Locks nothing.
select q.id, q.options @> '{"compaction": true}',
       coalesce((select p.id from waggle.partition p where p.queue_id = q.id and p.name = $3::text), 0),
       coalesce(x.id, 0), x.salt, coalesce(x.key_id, '')
from waggle.queue q
left join waggle.compaction_index x on x.queue_id = q.id
where q.tenant = $1::uuid and q.name = $2::text
