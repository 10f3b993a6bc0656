-- ReadEndings: how group $1, named $5, has ended its jobs at offsets $3 of partitions $2, in that order. The comments in the select
-- list become find_dropped.sql, which takes $4, and has_copy.sql. Locks nothing.
select coalesce(h.state, ''), coalesce(h.attempt, 0), j.is_letter, j.error,
       case when coalesce(h.state, '') in ('', 'dropped') then (/*dropped*/) else '' end, false /*copied*/
from (
  select i.*, d.error is not null as is_letter, d.error
  from unnest($2::bigint[], $3::bigint[]) with ordinality as i (partition_id, record_offset, ord)
  left join lateral (
    select substring(d.error for 2048) as error from waggle.dead_letter d
    where d.partition_id = i.partition_id and d.record_offset = i.record_offset and d.group_name = $5 limit 1
  ) d on true
) j
left join lateral (
  select h.state, h.attempt, h.recorded_at from waggle.message_history h
  where h.group_id = $1 and h.partition_id = j.partition_id and h.first_offset = j.record_offset - j.record_offset % 64
    and h.ordinal > 0 and h.members & (1::bigint << (j.record_offset % 64)::int) <> 0
  order by h.ordinal desc limit 1
) h on h.recorded_at > (select now() - g.history_seconds * interval '1 second' from waggle.consumer_group g where g.id = $1)
order by j.ord
