-- FindRunning: the running jobs of the groups $1 at offsets $3 of partitions $2, each with its last final row of history.
-- The rest is read only for jobs that need it. A body over $4 bytes is not loaded. Locks nothing.
select j.flow, j.position, j.replays,
       coalesce(case when h.state is distinct from 'completed' then (
         select g.queue_id from waggle.consumer_group g where g.id >= i.group_id and g.id <= i.group_id order by g.id desc limit 1) end, 0),
       i.group_id, i.partition_id, i.record_offset, j.group_name,
       case when h.state is null then (select true from waggle.partition p where p.id = i.partition_id) end is true,
       coalesce(case when coalesce(h.state, 'dropped') = 'dropped' then (
         select min(d.reason) from (values (i.group_id), (0)) as g (id)
         cross join lateral (
           select d.* from waggle.dropped_range d
           where d.partition_id = i.partition_id and d.group_id = g.id and d.first_offset <= i.record_offset
           order by d.first_offset desc limit 1
         ) d
         where i.record_offset < d.next_offset and (g.id <> 0 or d.for_all)) end, ''),
       coalesce(h.state, ''), (h.attempt = 0) is true, coalesce(h.members, 0), h.sealed is true,
       (octet_length(h.body) > $4::int) is true, case when octet_length(h.body) <= $4::int then h.body end
from unnest($1::bigint[], $2::bigint[], $3::bigint[]) as i (group_id, partition_id, record_offset)
cross join lateral (
  select j.flow, j.position, j.replays, j.state, j.group_name, j.record_offset from waggle.flow_job j
  where j.group_id = i.group_id and j.partition_id = i.partition_id and j.record_offset = i.record_offset limit 1
) j
left join lateral (
  select h.state, h.attempt, h.members, h.sealed, h.body from waggle.message_history h
  where h.group_id = i.group_id and h.partition_id = i.partition_id and h.first_offset = j.record_offset - j.record_offset % 64
    and h.ordinal > 0 and h.state <> '' and h.members & (1::bigint << (j.record_offset % 64)::int) <> 0
  order by h.ordinal desc limit 1
) h on true
where j.state in ('running', 'replayed')
