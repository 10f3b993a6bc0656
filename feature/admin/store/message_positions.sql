-- MessagePositions: for up to $4 groups of partition $1's queue, by name after $3, the cursor in that partition and the newest
-- dead letter of offset $2. A lease that has ended is none. Locks nothing.
select g.id, g.name, coalesce(nullif(g.delivery, 'unset'), 'partition'),
       g.paused, g.filter <> '' or g.topics <> '{}', g.conflation,
       g.registered_at is not null, case when g.registered_at is not null and g.start_mode <> 0 then g.start_at end,
       c.id is not null, coalesce(c.committed, -1), coalesce(c.attempt_offset, -1), coalesce(c.attempt, 0),
       case when c.lease_expires_at > now() then c.lease end, c.lease_expires_at, coalesce(c.batch_end, -1),
       case when c.kafka_committed = c.committed then c.kafka_offset end,
       coalesce(d.id, 0), substring(d.error for 2048), coalesce(f.live_offset, 0), now()
from waggle.partition p
cross join lateral (select * from waggle.consumer_group g where g.queue_id = p.queue_id and g.name > $3::text
                    order by g.name limit $4::int) g
left join lateral (select * from waggle.cursor c where c.partition_id = p.id and c.group_id = g.id limit 1) c on true
left join waggle.log_start f on f.partition_id = p.id
left join lateral (select d.id, d.error from waggle.dead_letter d
                   where d.partition_id = p.id and d.record_offset = $2::bigint and d.group_name = g.name
                   order by d.id + 0 desc limit 1) d on true
where p.id = $1
order by g.name
