-- Repair: makes replays due. Only a retry delay has a stamp. Otherwise due_at is the time at which it was written.
with ended as (
  update waggle.replay set due_at = now()
  where ctid = any (array(
    select ctid from waggle.replay
    where due_at > clock_timestamp()
      and (attempts = 0 or lease is not null or stamp > clock_timestamp() + interval '2 seconds' and $1::timestamptz + (due_at - stamp) <= now())
    limit 20000 for no key update skip locked))
)
select min(case when attempts = 0 or lease is not null then now() else $1::timestamptz + (due_at - stamp) end)
from waggle.replay
where due_at > clock_timestamp() and (attempts = 0 or lease is not null or stamp > clock_timestamp() + interval '2 seconds')
