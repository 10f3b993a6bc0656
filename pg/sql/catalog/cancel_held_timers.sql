-- CancelHeldTimers: removes up to $6 held timers with the key prefix $3 and a key between $4 and $5, and returns their
-- number and last key. Locks only timers, in key order. Waits for a firing in progress, and then passes over its rows.
with held as materialized (
  select t.tenant, t.queue, t.timer_key from waggle.timer t
  where t.tenant = $1 and t.queue = $2 and t.timer_key > $4 and t.timer_key < $5
    and t.timer_key = $3::text || t.message_id::text
  order by t.timer_key limit $6
  for update
), cancelled as (
  delete from waggle.timer t using held h
  where t.tenant = any (array[h.tenant]) and t.queue = h.queue and t.timer_key = h.timer_key
  returning t.timer_key
)
select count(*), coalesce(max(timer_key), '') from cancelled
