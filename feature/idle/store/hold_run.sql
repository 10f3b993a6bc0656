-- Write, first: whether run $1 may go on, or begin if $2. It may not while a registered broker knows less than step $3, because that
-- broker would not read its periods. Locks the run.
select (select true from waggle.broker b where b.system_knows < $3::int limit 1) is null
  and ($2::boolean or (
    select true from waggle.idle_run r where r.id = $1 and r.seen_at <= clock_timestamp() and r.expires_at > clock_timestamp()
    for no key update) is not null)
