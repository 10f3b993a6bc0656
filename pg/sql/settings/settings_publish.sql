-- ConfigureGroup, under settings_lock_queue.sql: copies the limits of the partition-delivery groups of queue $1 into its options,
-- and counts those groups. Every claim checks the version of the options, so the limits apply to the next one at no extra cost.
with limits as materialized (
  select count(*) as groups,
         jsonb_object_agg(g.id::text, jsonb_build_object('paused', g.paused, 'ratePerSecond', g.rate_per_second)) as document
  from waggle.consumer_group g
  where g.queue_id = $1 and g.id > 0 and (g.paused or g.rate_per_second > 0)
), published as (
  update waggle.queue q
  set options = (q.options - 'groupLimits') || jsonb_strip_nulls(jsonb_build_object('groupLimits', l.document)),
      version = q.version + 1
  from limits l
  where q.id = $1 and q.options -> 'groupLimits' is distinct from l.document
)
select l.groups from limits l
