-- Repair: pending replays count towards their group's lag from the step. Suspended jobs are not lag.
-- It skips locked groups and share-locks the others, because their rounds address replays by ctid.
-- scans replay: it runs only after the clock was set back, when any row may be affected
with repaired as (
  update waggle.replay set replayed_at = $1::timestamptz
  where ctid = any (array(
    select ctid from waggle.replay r
    where replayed_at > clock_timestamp() and due_at is distinct from 'infinity'
      and (select true from waggle.consumer_group g where g.queue_id = r.queue_id and g.name = r.group_name for share skip locked)
    limit 20000 for no key update skip locked))
)
select min($1::timestamptz) from waggle.replay where replayed_at > clock_timestamp() and due_at is distinct from 'infinity'
