-- RegisterGroup: a cursor in every partition of queue $1 for group $2, from one snapshot. Mode $3: 0 before the first
-- retained record, 1 at the tail, 2 before the first segment created at or after $4, else at the tail. Leaves word for the statistics unless
-- nothing is pending for the group; what is beyond ten thousand partitions they find by themselves.
with seeded as (
  insert into waggle.cursor (partition_id, group_id, committed)
  select p.id, $2,
         case when $3::int = 0 then coalesce(f.live_offset, 0)
              when $3::int = 1 or n.created_at < $4::timestamptz then coalesce(n.next, 0)
              else coalesce((select s.base_offset from waggle.segment s
                             where s.partition_id = p.id and s.created_at >= $4::timestamptz
                             order by s.base_offset limit 1), n.next, 0) end - 1
  from waggle.partition p
  left join waggle.log_start f on f.partition_id = p.id
  left join lateral (select s.base_offset + s.count as next, s.created_at from waggle.segment s
                     where s.partition_id = p.id order by s.base_offset desc limit 1) n on true
  where p.queue_id = $1
  order by p.id
  on conflict (partition_id, group_id) do nothing
  returning partition_id
)
insert into waggle.touched (partition_id) select s.partition_id from seeded s where $3::int <> 1 limit 10000
