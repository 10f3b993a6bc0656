-- Read: the current snapshot and time; the queues with notices that snapshot $1 could
-- not see; and those of the first $3 segments since $2, with the number of those segments. Locks nothing.
with unseen (first, next) as (
  select format('change:%20s:', pg_snapshot_xmax($1::text::pg_snapshot)), format('change:%20s:', pg_snapshot_xmax(pg_current_snapshot()))
  where $1 is not null
  union all
  select format('change:%20s:', xid), format('change:%20s;', xid)
  from pg_snapshot_xip($1::text::pg_snapshot) xid where pg_visible_in_snapshot(xid, pg_current_snapshot())
), appended as materialized (
  select s.partition_id from waggle.segment s where s.created_at >= $2::timestamptz order by s.created_at limit $3::int
)
select pg_current_snapshot()::text, clock_timestamp(),
       array(select distinct split_part(n.name, ':', 3)::bigint
             from unseen u
             cross join lateral (select s.name from waggle.setting s where s.name >= u.first and s.name < u.next offset 0) n),
       array(select distinct p.queue_id
             from (select distinct partition_id from appended) a
             cross join lateral (select p.queue_id from waggle.partition p where p.id = a.partition_id limit 1) p),
       (select count(*) from appended)
