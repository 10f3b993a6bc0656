-- SeedCursors: as seed_all_cursors.sql, for the partitions $1, which are locked. One that was made at or after $4 has nothing from
-- before: its segments may say otherwise where the clock was set back.
insert into waggle.cursor (partition_id, group_id, committed)
select p.id, $2,
       case when $3::int = 0 or $3::int = 2 and p.created_at >= $4::timestamptz then coalesce(f.live_offset, 0) - 1
            when $3::int = 1 then coalesce(n.next, 0) - 1
            else coalesce((select s.base_offset from waggle.segment s
                           where s.partition_id = p.id and s.created_at >= $4::timestamptz
                           order by s.base_offset limit 1), n.next, 0) - 1 end
from waggle.partition p
left join waggle.log_start f on f.partition_id = p.id
left join lateral (select s.base_offset + s.count as next from waggle.segment s
                   where s.partition_id = p.id order by s.base_offset desc limit 1) n on true
where p.id = any ($1::bigint[])
order by p.id
on conflict (partition_id, group_id) do nothing
