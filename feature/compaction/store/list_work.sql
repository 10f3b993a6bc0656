-- ListWork: the next $2 indexes after $1, each with its queue and the oldest item of each kind of work. Locks nothing.
select x.id, x.salt, x.key_id, x.queue_id is null, coalesce(q.id, 0), coalesce(q.name, ''), coalesce(q.version, 0),
       coalesce(q.options, '{}'), clock_timestamp(), x.listed,
       (select c.visited_at from waggle.compaction_partition c
        where c.index_id = x.id and c.indexed < c.head order by c.visited_at limit 1) is not null,
       (select min(r.since) from waggle.compaction_removal r where r.index_id = x.id),
       (select min(k.created_at) from waggle.compaction_key k where k.index_id = x.id and k.tombstone and k.cleared_at is null),
       (select min(k.cleared_at) from waggle.compaction_key k
        where k.index_id = x.id and k.cleared_at is not null and not k.expired),
       (select min(e.due_at) from waggle.compaction_empty e where e.index_id = x.id),
       x.sweep_at, x.sweep_credit, (q.options @> '{"kafka": true}') is true
from waggle.compaction_index x
left join lateral (select q.id, q.name, q.version, q.options from waggle.queue q where q.id = x.queue_id limit 1) q on true
where x.id > $1::bigint
order by x.id limit $2::int
