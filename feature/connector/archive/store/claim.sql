-- Claim: holder $3 takes partition $1 for group $2 for $4 seconds, if the group is running and the row still has the offset $5 and the
-- object $6 that the scan saw. Locks that row.
--
-- A failover after the scan can lose the row, move the start back, shorten the log and give the IDs to other rows. So the group must
-- still have the name $7, the partition the creation time $8, and the waiting messages must still begin by $9 and reach $10.
insert into waggle.archive as a (partition_id, group_name, holder, held_until, stamp)
select $1, g.name, $3, clock_timestamp() + make_interval(secs => $4), clock_timestamp()
from (select * from waggle.consumer_group g where g.id = $2 limit 1) g
cross join lateral (select q.id, q.options from waggle.queue q where q.id = g.queue_id limit 1) q
join (select * from waggle.partition p where p.id = $1 limit 1) p on p.queue_id = q.id
left join lateral (select * from waggle.archive r where r.partition_id = p.id and r.group_name = g.name limit 1) r on true
cross join lateral (
  select greatest(
    r.next_offset, 0,
    (select c.committed + 1 from waggle.cursor c where c.partition_id = p.id and c.group_id = g.id),
    (select l.live_offset from waggle.log_start l where l.partition_id = p.id)) as start,
    (select s.base_offset + s.count from waggle.segment s where s.partition_id = p.id order by s.base_offset desc limit 1) as high
) w
where not g.paused and not q.options @> '{"paused": true}'
  and g.name = $7 and p.created_at = $8 and w.start >= $9::bigint and greatest(w.start, w.high) >= $10::bigint
  and (r.partition_id is not null or $5::bigint = 0 and $6::text = '')
on conflict (partition_id, group_name) do update set holder = excluded.holder, held_until = excluded.held_until, stamp = excluded.stamp
where a.next_offset = $5 and coalesce(a.object_name, '') = $6 and (a.held_until <= clock_timestamp() or a.holder = excluded.holder)
