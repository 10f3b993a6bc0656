-- Record: heartbeats that lie in the future count from now, so that a broker which has stopped is not taken for live.
-- Locks their rows in order.
update waggle.broker
set seen_at = least(seen_at, clock_timestamp()), left_at = case when left_at is not null then least(left_at, clock_timestamp()) end
where start_id in (
  select start_id from waggle.broker where greatest(seen_at, left_at) > clock_timestamp() order by start_id for update)
