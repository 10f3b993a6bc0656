-- QueueDropped, under lock_group.sql: records that group $1 has lost the jobs of partitions $2 from offset $3 and below $4. An empty
-- reason $5 is that of the removal which covers them. Only compaction removes messages after the start of a log.
insert into waggle.dropped_range (partition_id, group_id, first_offset, next_offset, reason, expires_at)
select i.partition_id, $1::bigint, i.first, i.next,
       coalesce(nullif(i.reason, ''), removal.reason,
                (select 'removed' from waggle.log_start l where l.partition_id = i.partition_id and l.live_offset > i.first), 'compacted'),
       now() + interval '1 second' * greatest(86400, (select g.history_seconds from waggle.consumer_group g where g.id = $1))
from unnest($2::bigint[], $3::bigint[], $4::bigint[], $5::text[]) as i (partition_id, first, next, reason)
left join lateral (
  select d.reason, d.next_offset from waggle.dropped_range d
  where d.partition_id = i.partition_id and d.group_id = 0 and d.first_offset <= i.first
  order by d.first_offset desc limit 1
) removal on i.first < removal.next_offset
on conflict do nothing
