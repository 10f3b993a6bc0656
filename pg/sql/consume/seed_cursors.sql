-- SeedCursors: as seed_all_cursors.sql, for the partitions $1, which are locked. One that was made at or after $4 has nothing from
-- before: its segments may say otherwise where the clock was set back.
insert into waggle.cursor (partition_id, group_id, committed)
select p.id, $2,
       case when $3::int = 0 or $3::int = 2 and p.created_at >= $4::timestamptz then coalesce(f.live_offset, 0) - 1
            when $3::int = 1 then coalesce(n.next, 0) - 1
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
              select min(high) from halving), n.next, 0) - 1 end
from waggle.partition p
left join lateral (select * from waggle.log_start f where f.partition_id = p.id limit 1) f on true
left join lateral (select s.base_offset, s.base_offset + s.count as next, s.created_at from waggle.segment s
                   where s.partition_id = p.id order by s.base_offset desc limit 1) n on true
where p.id = any ($1::bigint[])
order by p.id
on conflict (partition_id, group_id) do nothing
