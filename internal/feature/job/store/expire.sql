-- Expire: deletes up to $1 rows from each table, and returns a row for each. That includes those of deleted groups, and of groups
-- whose history was switched off. Skips locked rows.
with recursive recorded (group_id) as (
  select min(h.group_id) from waggle.message_history h
  union all
  select (select min(h.group_id) from waggle.message_history h where h.group_id > r.group_id)
  from recorded r where r.group_id is not null
), history as (
  delete from waggle.message_history
  where ctid = any (array(
    select h.ctid from recorded r
    cross join lateral (
      select h.ctid from waggle.message_history h
      where h.group_id = r.group_id and h.recorded_at <= now() - interval '1 second' * coalesce((
        select g.history_seconds from waggle.consumer_group g where g.id = r.group_id), 0)
      order by h.recorded_at limit $1::int for update skip locked
    ) h
    limit $1::int))
  returning 1
), passed as (
  delete from waggle.cancelled_message
  where ctid = any (array(
    select m.ctid from waggle.cancelled_message m
    left join waggle.consumer_group g on g.id = m.group_id
    left join waggle.partition p on p.id = m.partition_id
    left join waggle.cursor c on c.partition_id = m.partition_id and c.group_id = m.group_id
    where g.id is null or p.id is null or m.record_offset <= greatest(c.committed, c.attempt_offset)
    limit $1::int for update of m skip locked))
  returning 1
), timers as (
  delete from waggle.cancelled_timer
  where ctid = any (array(
    select t.ctid from waggle.cancelled_timer t where t.expires_at <= now() limit $1::int for update skip locked))
  returning 1
)
select from history union all select from passed union all select from timers
