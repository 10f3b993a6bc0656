-- Workers: up to $4 workers of group $2 of queue $1 that are connected at $3. Locks nothing.
select name, host, client, subject, min(since), max(seen_at)
from (
  select digest, name, host, client, subject, since, seen_at from waggle.group_worker
  where queue_id = $1 and group_name = $2 and expires_at > $3
  union all
  select p.digest, p.name, p.host, p.client, p.subject, p.connected_at, r.seen_at from waggle.idle_period p
  cross join lateral (select * from waggle.idle_run r where r.id = p.run limit 1) r
  where p.queue_id = $1 and p.group_name = $2 and p.until = 'infinity'
    and r.expires_at > $3 and r.seen_at <= clock_timestamp()
) w
group by name, host, digest, client, subject
order by name, host, digest
limit $4
