-- Announce: records for $6 seconds, under queue $1 and the name $2, that worker $3 expects the topics $4 and the expression $5.
-- Locks that row. Unless it was live, a notice makes all brokers store the announcements of the group's other workers again.
with notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), $1::bigint), 'null'
  where not exists (
    select from waggle.group_worker w
    where w.queue_id = $1 and w.group_name = $2 and w.digest = hashtextextended(row($4::text, $5::text)::text, 0)
      and w.expires_at > now() + interval '1 second' and w.seen_at <= clock_timestamp())
  on conflict do nothing
)
insert into waggle.group_worker (queue_id, group_name, digest, name, host, client, subject, since, seen_at, expires_at)
values ($1, $2, hashtextextended(row($4::text, $5::text)::text, 0), $3, '', $4, $5, now(), now(),
        now() + make_interval(secs => $6::float8))
on conflict (queue_id, group_name, digest) do update
set name = excluded.name, seen_at = excluded.seen_at, expires_at = excluded.expires_at
