-- Repair: makes woken jobs due. Their due_at is the time at which they were woken, whatever attempts they have had.
-- It skips locked groups and share-locks the others, because their rounds address replays by ctid.
-- scans replay: it runs only after the clock was set back, when any row may be affected
with ended as (
  update waggle.replay set due_at = least(now(), $1::timestamptz)
  where ctid = any (array(
    select ctid from waggle.replay r
    where job is not null and due_at > clock_timestamp() and due_at < 'infinity'
      and (select true from waggle.consumer_group g where g.queue_id = r.queue_id and g.name = r.group_name for share skip locked)
    limit 20000 for no key update skip locked))
)
select min(now()) from waggle.replay where job is not null and due_at > clock_timestamp() and due_at < 'infinity'
