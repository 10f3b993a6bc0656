-- Next: the earliest tick from $1 on, at most two seconds ahead, and the time. Locks nothing.
select coalesce((
  select next_at from waggle.schedule where next_at >= $1::timestamptz and next_at < now() + interval '2 seconds'
  order by next_at limit 1), now() + interval '2 seconds'), clock_timestamp()
