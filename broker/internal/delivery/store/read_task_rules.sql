-- Load, under lock_group.sql: the tasks of the queue of group $1 whose delivery is restricted or widened. One that no worker has registered
-- there, as in a queue that was created again, has its limits from the app's queue with the first of the suffixes $2 that has any. Lists of
-- limits are read through JSON, because schema step 36 may not have been applied.
with own as materialized (
  select q.id, q.tenant, regexp_replace(q.name, '[^.]*$', '') as prefix from waggle.queue q
  where q.id = (select g.queue_id from waggle.consumer_group g where g.id = $1)
), tasks as materialized (
  select t.name, t.concurrency, t.rate_per_second, t.limit_by, p.ord, q.id = own.id as is_own, t.paused, t.orphaned,
         t.concurrency > 0 or t.rate_per_second > 0 as is_limited, to_jsonb(t) as row
  from own, unnest($2::text[]) with ordinality as p (suffix, ord)
  cross join lateral (
    select q.id from waggle.queue q where q.tenant = any (array[own.tenant]) and q.name = own.prefix || p.suffix order by q.tenant limit 1
  ) q
  cross join lateral (select * from waggle.task t where t.queue_id = q.id offset 0) t
  where q.id = own.id or t.concurrency > 0 or t.rate_per_second > 0
), rules as (
  select distinct on (name) name, concurrency, rate_per_second, limit_by, row -> 'limits' as limits, is_limited,
         bool_or(is_own and paused) over same as paused, bool_or(is_own and orphaned) over same as orphaned
  from tasks window same as (partition by name)
  order by name, is_own and (is_limited or row ->> 'registered_at' is not null) desc, is_limited desc, ord
)
select name, concurrency, rate_per_second, limit_by, limits, paused, orphaned from rules where is_limited or paused or orphaned
