-- Write, first: whether run $1 may go on, or begin if $2. Locks the run.
select $2::boolean or (
  select true from waggle.idle_run r where r.id = $1 and r.seen_at <= clock_timestamp() and r.expires_at > clock_timestamp()
  for no key update) is not null
