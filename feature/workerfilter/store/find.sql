-- Find: the filter of group $3 of queue $2 of tenant $1, and up to $5 announcements under the name $4. It leaves out those from
-- before the clock was set back. Adds the marks declared and guarded under the name $6, unless they are older than the group. Locks nothing.
select q.id, now(), g.topics, g.filter, (
  select coalesce(json_agg(a), '[]') from (
    select string_to_array(w.client, chr(10)) as topics, w.subject as filter, w.name as worker, w.seen_at as "seenAt"
    from waggle.group_worker w
    where w.queue_id = q.id and w.group_name = $4 and w.expires_at > now() and w.seen_at <= clock_timestamp()
    order by w.digest
    limit $5
  ) a
), g.id, g.created_at, g.registered_at is not null and g.start_mode = 0 and g.start_at is null, (
  select coalesce(json_object_agg(m.host, json_build_object('topics', string_to_array(m.client, chr(10)), 'filter', m.subject)), '{}')
  from waggle.group_worker m
  where m.queue_id = q.id and m.group_name = $6 and m.host in ('declared', 'guarded')
    and m.expires_at > now() and m.since >= g.created_at
)
from (select * from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = $2 order by q.tenant limit 1) q
cross join lateral (select * from waggle.consumer_group g where g.queue_id = q.id and g.name = $3 limit 1) g
