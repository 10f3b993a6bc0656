-- Write, under hold_run.sql: extends run $1 and its open periods to now. The run expires after $2 seconds.
insert into waggle.idle_run (id, seen_at, expires_at) values ($1, now(), now() + make_interval(secs => $2::float8))
on conflict (id) do update set seen_at = excluded.seen_at, expires_at = excluded.expires_at
