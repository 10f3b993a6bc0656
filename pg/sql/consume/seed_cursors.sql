-- SeedCursors: as seed_all_cursors.sql, for group $2 and the partitions $1, which are locked. A registered group loses nothing that was
-- written since its start. Any other begins at mode $3 and time $4. A partition that was made at or after the start has nothing from
-- before: its segments may say otherwise where the clock was set back.
with start as materialized (
  select g.id,
         case when g.registered_at is null then $3::int when g.start_mode = 0 or g.start_at is null then 0 else 2 end as mode,
         case when g.registered_at is null then $4::timestamptz else g.start_at end as at
  from waggle.consumer_group g where g.id = $2 limit 1
)
insert into waggle.cursor (partition_id, group_id, committed)
select p.id, g.id,
       case when g.mode = 0 or g.mode = 2 and p.created_at >= g.at then coalesce(f.live_offset, 0) - 1
            when g.mode = 1 then coalesce(n.next, 0) - 1
            else coalesce((
              -- A binary search for the first segment from that time on, as in seek_page.sql.
              with recursive halving (low, high) as (
                (select s.base_offset, case when s.created_at < g.at then n.base_offset else s.base_offset end
                 from waggle.segment s where s.partition_id = p.id and n.created_at >= g.at order by s.base_offset limit 1)
                union all
                select case when m.early then (h.low + h.high) / 2 else h.low end, case when m.early then h.high else m.base_offset end
                from halving h
                cross join lateral (select s.base_offset, s.created_at < g.at as early from waggle.segment s
                                    where s.partition_id = p.id and s.base_offset <= (h.low + h.high) / 2
                                    order by s.base_offset desc limit 1) m
                where h.high - h.low > 1
              )
              select min(high) from halving), n.next, 0) - 1 end
from start g
cross join waggle.partition p
left join lateral (select * from waggle.log_start f where f.partition_id = p.id limit 1) f on true
left join lateral (select s.base_offset, s.base_offset + s.count as next, s.created_at from waggle.segment s
                   where s.partition_id = p.id order by s.base_offset desc limit 1) n on true
where p.id = any ($1::bigint[])
order by p.id
on conflict (partition_id, group_id) do nothing
