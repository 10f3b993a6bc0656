-- SetMarks: gives the topics $4 and the expression $5 the mark $3 for $6 seconds, under queue $1 and the name $2. Locks that row.
-- Each replaced filter has a row of its own, and the other marks one each.
insert into waggle.group_worker (queue_id, group_name, digest, name, host, client, subject, since, seen_at, expires_at)
values ($1, $2, hashtextextended(case when $3::text = 'replaced' then row($4::text, $5::text)::text else $3 end, 0), '', $3, $4, $5,
        now(), now(), now() + make_interval(secs => $6::float8))
on conflict (queue_id, group_name, digest) do update
set client = excluded.client, subject = excluded.subject, since = excluded.since, seen_at = excluded.seen_at, expires_at = excluded.expires_at
