-- ReadOptions: the options of the queues $2 of tenant $1 that exist. Locks nothing.
select q.options from unnest($2::text[]) as i (name)
cross join lateral (select q.options from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = i.name order by q.tenant limit 1) q
