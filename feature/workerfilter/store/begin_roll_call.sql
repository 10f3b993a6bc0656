-- BeginRollCall: stores call $2 under the name $1, for group $4 of queue $3 and for $5 seconds. The column name will hold the answer.
-- A notice makes all brokers store the announcements of the group's workers again. Locks nothing that exists.
with notice as (
  insert into waggle.setting (name, value)
  values (format('change:%20s:%s', pg_current_xact_id(), $3::bigint), 'null') on conflict do nothing
)
insert into waggle.group_worker (queue_id, group_name, digest, name, host, client, subject, since, seen_at, expires_at)
values (0, $1, $2, '', $3::bigint::text, '', $4, now(), now(), now() + make_interval(secs => $5::float8))
on conflict do nothing
