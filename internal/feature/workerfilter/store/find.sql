-- Find: the filter of group $3 of queue $2 of tenant $1, and up to $5 announcements under the name $4. It leaves out those from
-- before the clock was set back. Locks nothing.
select q.id, now(), g.topics, g.filter, (
  select coalesce(json_agg(a), '[]') from (
    select string_to_array(w.client, chr(10)) as topics, w.subject as filter, w.name as worker, w.seen_at as "seenAt"
    from waggle.group_worker w
    where w.queue_id = q.id and w.group_name = $4 and w.expires_at > now() and w.seen_at <= clock_timestamp()
    order by w.digest
    limit $5
  ) a
)
from (select * from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = $2 order by q.tenant limit 1) q
cross join lateral (select * from waggle.consumer_group g where g.queue_id = q.id and g.name = $3 limit 1) g
