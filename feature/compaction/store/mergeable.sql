-- Mergeable, after lockCounters: those of the bodiless segments at ($2, $3) that no longer need their ID hashes, and their
-- neighbours without hashes, in order. A segment needs them for $4 seconds, while a lease covers it, and while it is the
-- newest of its partition; it then goes back on the list of index $1. Rows below the log start are left to retention.
with empty as materialized (
  select i.partition_id, i.base_offset, s.count, s.created_at, l.live, case
      when s.created_at + make_interval(secs => $4::float8) > now() then s.created_at + make_interval(secs => $4)
      when (select max(n.base_offset) from waggle.segment n where n.partition_id = i.partition_id) = i.base_offset
        then now() + interval '1 hour'
      when exists (
        select from waggle.cursor c
        where c.partition_id = i.partition_id and c.lease_expires_at > now()
          and c.committed < i.base_offset + s.count - 1 and greatest(c.batch_end, c.attempt_offset) >= i.base_offset)
        then now() + interval '1 minute'
    end as needed_until
  from unnest($2::bigint[], $3::bigint[]) as i (partition_id, base_offset)
  cross join lateral (
    select coalesce((select l.live_offset from waggle.log_start l where l.partition_id = i.partition_id), 0) as live
  ) l
  cross join lateral (
    select s.count, s.created_at from waggle.segment s
    where s.partition_id = i.partition_id and s.base_offset = i.base_offset and s.body is null limit 1
  ) s
  where i.base_offset >= l.live
), postponed as (
  insert into waggle.compaction_empty (index_id, due_at, partition_id, base_offset)
  select $1::bigint, e.needed_until, e.partition_id, e.base_offset from empty e where e.needed_until is not null
  on conflict do nothing
)
select e.partition_id, e.base_offset, e.count, e.created_at from empty e where e.needed_until is null
union
select e.partition_id, n.base_offset, n.count, n.created_at
from empty e
cross join lateral (
  (select s.base_offset, s.count, s.created_at, octet_length(s.ids) as hashes from waggle.segment s
   where s.partition_id = e.partition_id and s.base_offset < e.base_offset order by s.base_offset desc limit 1)
  union all
  (select s.base_offset, s.count, s.created_at, octet_length(s.ids) from waggle.segment s
   where s.partition_id = e.partition_id and s.base_offset > e.base_offset order by s.base_offset limit 1)
) n
where e.needed_until is null and n.hashes = 0 and n.base_offset >= e.live
order by 1, 2
