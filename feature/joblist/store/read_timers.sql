-- ListTimers: the timers of tenant $1 that the statement in place of the comment picks, in its order. Those of queues other than $2
-- have only their position. The page ends early, but not before its first row, where contents would exceed $6 bytes. Locks nothing.
with picked as materialized (
  /*picked*/
), sized as (
  select p.*, sum(p.size) over (order by p.ord) - p.size as before from picked p
)
select s.at, s.message_id, coalesce(t.queue, ''), t.partition, coalesce(t.transaction_id, ''), t.content, t.zstd is true,
       t.sealed is true, coalesce(t.deliver_at, s.at), coalesce(t.created_at, s.at), coalesce(t.last_error, '')
from sized s
left join lateral (
  select * from waggle.timer t where s.queue = any ($2::text[]) and t.ctid = s.place limit 1
) t on true
where s.before < $6::bigint
order by s.ord
