-- Repair.Run: locks the groups in which open_messages.sql has work after the step at $1, and makes every broker reload them.
-- Skips locked groups.
-- scans open_message: it runs only after the clock was set back, when any row may be affected
-- scans consumer_group: it runs only after the clock was set back, when any row may be affected
with changed as (
  update waggle.consumer_group set generation = generation + 1
  where id = any (array(
    select id from waggle.consumer_group
    where id in (
      select group_id from waggle.open_message
      where stamp > clock_timestamp() + interval '2 seconds' and due_at > stamp
        and $1::timestamptz + (due_at - stamp) <= now())
    order by id limit 100 for no key update skip locked))
  returning id, queue_id
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), queue_id), 'null' from changed on conflict do nothing
)
select id from changed
