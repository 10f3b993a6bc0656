-- RegisterGroup: a cursor in every partition of queue $1 for group $2, from one snapshot. Mode $3: 0 before the first
-- retained record, 1 at the tail, 2 before the first segment created at or after $4, else at the tail. Leaves word for the statistics unless
-- nothing is pending for the group; what is beyond ten thousand partitions they find by themselves.
with seeded as (
  insert into waggle.cursor (partition_id, group_id, committed)
  select p.id, $2,
         case when $3::int = 0 then coalesce(f.live_offset, 0)
              when $3::int = 1 then coalesce(n.next, 0)
              else coalesce((
                -- A binary search for the first segment from that time on, as in seek_page.sql.
                with recursive halving (low, high) as (
                  (select s.base_offset, case when s.created_at < $4::timestamptz then n.base_offset else s.base_offset end
                   from waggle.segment s where s.partition_id = p.id and n.created_at >= $4::timestamptz order by s.base_offset limit 1)
                  union all
                  select case when m.early then (h.low + h.high) / 2 else h.low end, case when m.early then h.high else m.base_offset end
                  from halving h
                  cross join lateral (select s.base_offset, s.created_at < $4::timestamptz as early from waggle.segment s
                                      where s.partition_id = p.id and s.base_offset <= (h.low + h.high) / 2
                                      order by s.base_offset desc limit 1) m
                  where h.high - h.low > 1
                )
                select min(high) from halving), n.next, 0) end - 1
  from (select id from waggle.partition where queue_id = $1 order by name offset 0) p
  left join lateral (select * from waggle.log_start f where f.partition_id = p.id limit 1) f on true
  left join lateral (select s.base_offset, s.base_offset + s.count as next, s.created_at from waggle.segment s
                     where s.partition_id = p.id order by s.base_offset desc limit 1) n on true
  order by p.id
  on conflict (partition_id, group_id) do nothing
  returning partition_id
)
insert into waggle.touched (partition_id) select s.partition_id from seeded s where $3::int <> 1 limit 10000
