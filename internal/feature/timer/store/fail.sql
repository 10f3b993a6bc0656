-- Fail: records the error $5 and delays the next attempt. $6 is 1 if the attempt counts; attempt number $7 makes the timer dead.
-- Skips locked timers.
update waggle.timer
set attempts = attempts + $6::int, last_error = $5, updated_at = now(),
  due_at = case when attempts + $6::int < $7::int then clock_timestamp() + interval '2 seconds' * 2 ^ attempts end
where ctid = any(array(
  select t.ctid
  from unnest($1::uuid[], $2::text[], $3::text[], $4::uuid[]) as k(tenant, queue, timer_key, message_id),
  lateral (
    select ctid from waggle.timer
    where (tenant, queue, timer_key, message_id) = (k.tenant, k.queue, k.timer_key, k.message_id)
    for update skip locked) t))
