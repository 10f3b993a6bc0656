-- Repair.Run: whether a broker runs that does not know migration $1. Locks nothing.
select exists (
  select from waggle.broker b
  where b.system_knows < $1 and b.left_at is null and b.seen_at > clock_timestamp() - interval '30 seconds')
