-- HasKeyHolder: whether a broker with a heartbeat within $1 has announced an encryption key. Locks nothing.
select exists (
  select from waggle.broker b
  cross join lateral (select from waggle.setting s where s.name = 'keyholder:' || b.start_id limit 1) s
  where b.left_at is null and b.seen_at > clock_timestamp() - $1::interval)
