-- ReadSightings: the sightings of the partitions $1, each with the last $2 later segments that have future times. A deleted partition
-- has neither. Locks nothing.
select i.id, coalesce(n.value, '{}'), coalesce((select l.live_offset from waggle.log_start l where l.partition_id = i.id), 0),
       coalesce(s.newest, n.changed_at, now()), s.ends, s.writers
from unnest($1::bigint[]) as i (id)
left join lateral (select p.id from waggle.partition p where p.id = i.id limit 1) p on true
left join lateral (select n.value, n.changed_at from waggle.setting n where n.name = 'clock:log:' || p.id limit 1) n on true
cross join lateral (
  select max(s.created_at) as newest, array_agg(s.next order by s.next) as ends, array_agg(s.writer order by s.next) as writers
  from (
    select s.base_offset + s.count as next, s.created_at, s.xmin::text::bigint as writer from waggle.segment s
    where s.partition_id = p.id and s.base_offset >= coalesce((n.value -> 'ends' ->> -1)::bigint, 0)
    order by s.base_offset desc limit $2::int
  ) s
  where s.created_at > now()
) s
