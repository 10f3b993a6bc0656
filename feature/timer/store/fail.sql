-- Fail: records the error $5 and delays the next attempt. $6 is 1 if the attempt counts; attempt number $7 makes the timer dead.
-- The delay doubles with each attempt that counts. It also grows with the time that the timer is overdue, up to $8.
-- Skips locked timers.
update waggle.timer
set attempts = attempts + $6::int, last_error = $5, updated_at = now(),
  due_at = case when attempts + $6::int < $7::int then clock_timestamp() + greatest(
    interval '2 seconds' * 2 ^ attempts,
    least((now() - greatest(deliver_at, created_at)) / 10, $8::interval)) end
where ctid = any(array(
  select t.ctid
  from unnest($1::uuid[], $2::text[], $3::text[], $4::uuid[]) as k(tenant, queue, timer_key, message_id),
  lateral (
    select ctid from waggle.timer
    where (tenant, queue, timer_key, message_id) = (k.tenant, k.queue, k.timer_key, k.message_id)
      and deliver_at <= $9::timestamptz -- a postponed push keeps its message ID
    for update skip locked) t))
