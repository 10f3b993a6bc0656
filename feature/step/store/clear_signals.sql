-- QueueClearSignals, under lock_app.sql: records that the signals $3 of app $2 in tenant $1, which were stored at $4, have no waits left.
-- It skips those that another transaction has locked or replaced, which the leader's poll finds again.
update waggle.signal set pending = false
where ctid = any (array(
  select g.ctid from unnest($3::text[], $4::timestamptz[]) as i (name, stored_at)
  cross join lateral (
    select g.ctid from waggle.signal g
    where g.tenant = $1 and g.app = $2 and g.name = i.name and (g.pending and g.stored_at = i.stored_at) is true
    limit 1 for no key update skip locked
  ) g))
