-- Removal.Record: of the result of read_unread.sql ($1 to $4), records with reason $5 what is now before the start of its log.
-- A range that continues one of the same hour extends it, so steady retention adds few rows. Locks only those rows.
insert into waggle.dropped_range (partition_id, group_id, first_offset, next_offset, for_all, reason, expires_at)
select i.partition_id, i.group_id, coalesce(previous.first_offset, i.first), l.live_offset, i.for_all, $5::text, e.expires_at
from unnest($1::bigint[], $2::bigint[], $3::bigint[], $4::boolean[]) as i (partition_id, group_id, first, for_all)
cross join lateral (select l.live_offset from waggle.log_start l where l.partition_id = i.partition_id limit 1) l
cross join lateral (
  select date_trunc('hour', now()) + interval '1 hour' + interval '1 second' *
         greatest(86400, (select g.history_seconds from waggle.consumer_group g where g.id = i.group_id)) as expires_at
) e
left join lateral (
  select d.* from waggle.dropped_range d
  where d.partition_id = i.partition_id and d.group_id = i.group_id and d.first_offset < i.first
  order by d.first_offset desc limit 1
) previous on (previous.next_offset, previous.reason, previous.for_all, previous.expires_at) = (i.first, $5::text, i.for_all, e.expires_at)
where i.first < l.live_offset
on conflict (partition_id, group_id, first_offset) do update
set next_offset = excluded.next_offset, reason = excluded.reason, expires_at = excluded.expires_at
