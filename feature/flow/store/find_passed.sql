-- FindPassed: for the groups $1 in the partitions $2, up to $4 running jobs from the offsets $3 on that the group has read or lost,
-- and as many replayed and cancelled ones. Without the group or the partition, all offsets below $5 are lost.
-- Locks nothing.
select coalesce(g.queue_id, 0), coalesce(g.name, ''),
       coalesce(r.offsets[$4::int] + 1, nullif(e.next, $5::bigint), r.offsets[cardinality(r.offsets)] + 1, 0),
       r.offsets || array(
         select j.record_offset from waggle.flow_job j
         where j.partition_id = i.partition_id and j.group_id = i.group_id and j.state = 'replayed' and j.record_offset < e.next
         order by j.record_offset limit $4::int) || array(
         select x.record_offset from waggle.cancelled_message x
         where x.group_id = i.group_id and x.partition_id = i.partition_id and x.record_offset >= e.next
           and (select j.state from waggle.flow_job j
                where j.group_id = x.group_id and j.partition_id = x.partition_id and j.record_offset = x.record_offset
                limit 1) in ('running', 'replayed')
         order by x.record_offset limit $4::int)
from unnest($1::bigint[], $2::bigint[], $3::bigint[]) with ordinality as i (group_id, partition_id, first, ord)
left join lateral (
  select g.queue_id, g.name from waggle.consumer_group g where g.id >= i.group_id and g.id <= i.group_id order by g.id desc limit 1
) g on true
cross join lateral (
  select case when g.queue_id is null or (select true from waggle.partition p where p.id = i.partition_id) is null then $5::bigint
              else greatest(0, (select l.live_offset from waggle.log_start l where l.partition_id = i.partition_id), (
                select greatest(c.committed, c.attempt_offset) + 1 from waggle.cursor c
                where c.partition_id = i.partition_id and c.group_id >= i.group_id and c.group_id <= i.group_id
                order by c.group_id desc limit 1)) end as next
  offset 0
) e
cross join lateral (
  select array(
    select j.record_offset from waggle.flow_job j
    where j.partition_id = i.partition_id and j.group_id = i.group_id and j.state = 'running'
      and j.record_offset >= i.first and j.record_offset < e.next
    order by j.record_offset limit $4::int) as offsets
  offset 0
) r
order by i.ord
