-- ForgetSeeks: deletes up to $2 ranges that find_dropped.sql ignores because of a build without migration $1. Skips locked rows.
-- scans dropped_range: only while the registry has an older build
with older as materialized (
  select max(coalesce(b.left_at, b.seen_at + interval '30 seconds')) as until from waggle.broker b where b.system_knows < $1::int
)
delete from waggle.dropped_range where ctid = any (array(
  select d.ctid from waggle.dropped_range d
  where (select until from older) is not null and d.reason = 'seek'
    and d.expires_at - interval '1 second' * greatest(86400, (select c.history_seconds from waggle.consumer_group c where c.id = d.group_id))
        < (select until from older)
  limit $2::int for update skip locked))
