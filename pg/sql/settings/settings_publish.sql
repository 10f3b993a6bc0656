-- Under settings_lock_queue.sql: copies the limits of the partition-delivery groups of queue $1 into its options, and counts the
-- groups that have settings. Every claim checks the version of the options, so the limits apply to the next one at no extra cost.
-- A filter is represented by its digest, and pending replays by a flag.
with limits as materialized (
  select count(*) filter (where g.paused or g.rate_per_second > 0 or s.digest is not null) as groups,
         jsonb_strip_nulls(jsonb_object_agg(g.id::text, jsonb_build_object(
           'paused', g.paused, 'ratePerSecond', g.rate_per_second, 'filter', s.digest, 'replays', s.replays))) as document
  from waggle.consumer_group g
  cross join lateral (
    select case when g.topics <> '{}' or g.filter <> ''
                then left(encode(sha256(convert_to(jsonb_build_array(g.topics, g.filter)::text, 'UTF8')), 'hex'), 16) end as digest,
           (select true from waggle.replay r where r.queue_id = g.queue_id and r.group_name = g.name limit 1) as replays
    offset 0
  ) s
  where g.queue_id = $1 and g.id > 0 and (g.paused or g.rate_per_second > 0 or s.digest is not null or s.replays)
), published as (
  update waggle.queue q
  set options = (q.options - 'groupLimits') || jsonb_strip_nulls(jsonb_build_object('groupLimits', l.document)),
      version = q.version + 1
  from limits l
  where q.id = $1 and q.options -> 'groupLimits' is distinct from l.document
  returning q.id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), id), 'null' from published on conflict do nothing
)
select l.groups from limits l
