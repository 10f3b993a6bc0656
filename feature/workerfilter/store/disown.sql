-- Disown: deletes the marks declared and guarded under queue $1 and the name $2, and marks the guarded filter as replaced for $3 seconds.
-- Locks those rows.
with gone as (
  delete from waggle.group_worker m
  where m.queue_id = $1 and m.group_name = $2 and m.host in ('declared', 'guarded')
  returning m.host, m.client, m.subject, m.since
)
insert into waggle.group_worker (queue_id, group_name, digest, name, host, client, subject, since, seen_at, expires_at)
select $1, $2, hashtextextended(row(g.client::text, g.subject::text)::text, 0), '', 'replaced', g.client, g.subject,
       g.since, now(), now() + make_interval(secs => $3::float8)
from gone g where g.host = 'guarded'
on conflict (queue_id, group_name, digest) do update
set since = excluded.since, seen_at = excluded.seen_at, expires_at = excluded.expires_at
