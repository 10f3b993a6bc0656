-- MessageIDs: for each key in turn, the message ID of its stored timer, or $4 if there is none. Locks nothing.
select coalesce(
  (select t.message_id from waggle.timer t where t.tenant = k.tenant and t.queue = k.queue and t.timer_key = k.timer_key),
  k.message_id)
from unnest($1::uuid[], $2::text[], $3::text[], $4::uuid[]) with ordinality as k(tenant, queue, timer_key, message_id, n)
order by k.n
