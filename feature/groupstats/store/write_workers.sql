-- Write: records that the workers ($3 to $6) were active in the groups ($1, $2), $7 seconds ago. They count as connected
-- for $8 seconds from then. Locks their rows in key order.
insert into waggle.group_worker as w (queue_id, group_name, digest, name, host, client, subject, since, seen_at, expires_at)
select distinct on (1, 2, 3)
       i.queue_id, i.group_name, hashtextextended(row(i.name, i.host, i.client, i.subject)::text, 0),
       i.name, i.host, i.client, i.subject, s.at, s.at, s.at + make_interval(secs => $8::float8)
from unnest($1::bigint[], $2::text[], $3::text[], $4::text[], $5::text[], $6::text[], $7::float8[])
  as i (queue_id, group_name, name, host, client, subject, ago)
cross join lateral (select now() - make_interval(secs => i.ago) as at) s
order by 1, 2, 3
on conflict (queue_id, group_name, digest) do update
set since = case when w.expires_at < excluded.seen_at then excluded.since else least(w.since, excluded.since) end,
    seen_at = greatest(w.seen_at, excluded.seen_at), expires_at = greatest(w.expires_at, excluded.expires_at)
