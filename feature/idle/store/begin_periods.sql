-- Write, under hold_run.sql: begins the periods $3 in run $1 of broker $2. The digest is that of write_workers.sql.
insert into waggle.idle_period (run, broker, number, queue_id, parked, empty_pops, group_name, name, host, client, subject,
                                digest, since, connected_at)
select $1::uuid, $2::text, i.*, d.digest, least(now(), w.seen_at), least(now(), w.since)
from unnest($3::bigint[], $4::bigint[], $5::bigint[], $6::float8[], $7::text[], $8::text[], $9::text[], $10::text[], $11::text[])
  as i (number, queue_id, parked, empty_pops, group_name, name, host, client, subject)
cross join lateral (select hashtextextended(row(i.name, i.host, i.client, i.subject)::text, 0) as digest) d
left join lateral ( -- a worker's period continues from its last sighting
  select w.since, w.seen_at from waggle.group_worker w
  where i.group_name <> '' and w.queue_id = i.queue_id and w.group_name = i.group_name and w.digest = d.digest and w.expires_at > now()
  limit 1
) w on true
