-- Repair: makes replays due. Only a retry delay has a stamp. Otherwise due_at is the time at which it was written.
-- Suspended jobs stay as they are. It skips locked groups and share-locks the others, because their rounds address replays by ctid.
-- scans replay: it runs only after the clock was set back, when any row may be affected
with ended as (
  update waggle.replay set due_at = now()
  where ctid = any (array(
    select ctid from waggle.replay r
    where due_at > clock_timestamp() and due_at < 'infinity'
      and (attempts = 0 or lease is not null or stamp > clock_timestamp() + interval '2 seconds' and $1::timestamptz + (due_at - stamp) <= now())
      and (select true from waggle.consumer_group g where g.queue_id = r.queue_id and g.name = r.group_name for share skip locked)
    limit 20000 for no key update skip locked))
)
select min(case when attempts = 0 or lease is not null then now() else $1::timestamptz + (due_at - stamp) end)
from waggle.replay
where due_at > clock_timestamp() and due_at < 'infinity'
  and (attempts = 0 or lease is not null or stamp > clock_timestamp() + interval '2 seconds')
