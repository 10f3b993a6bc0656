-- Load: the settings of group $1 that are cached with its generation. Those from schema step 23 on are read through JSON, because a
-- broker may not know yet that it has been applied. The last columns are whether its queue has had undos, its name, its queue's, and
-- whether the schema steps $2 and $3 have been applied. Locks nothing.
select g.topics, g.filter, coalesce((s.row ->> 'max_open')::int, 0), coalesce((s.row ->> 'fair')::boolean, false),
       coalesce((s.row ->> 'max_in_flight_per_partition')::int, 0),
       coalesce((s.row ->> 'history_seconds')::int > 0 or (s.row ->> 'flows')::boolean, false),
       coalesce((s.row ->> 'cancels')::boolean, false), coalesce((s.row ->> 'flows')::boolean, false),
       coalesce((s.row ->> 'suspends')::boolean, false), coalesce((s.row ->> 'undoes')::boolean, false),
       coalesce((q.row ->> 'undoes')::boolean, false), g.name, coalesce(q.row ->> 'name', ''),
       exists (select from waggle.schema_step m where m.scope = 'system' and m.version = $2::int),
       exists (select from waggle.schema_step m where m.scope = 'system' and m.version = $3::int)
from waggle.consumer_group g
cross join lateral (select to_jsonb(g) as row offset 0) s
left join lateral (select to_jsonb(q) as row from waggle.queue q where q.id = g.queue_id limit 1) q on true
where g.id = $1
