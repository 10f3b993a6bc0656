-- Earlier builds would ignore these settings, and run cancelled messages. One statement, so that nothing is configured or cancelled
-- between the checks and the drop.
do $$
declare
  used text;
begin
  lock table waggle.consumer_group;
  select format('consumer group %L of queue %L', g.name, q.name) into used
  from waggle.consumer_group g
  join waggle.queue q on q.id = g.queue_id
  where to_jsonb(g) -> 'max_open' <> '0' or to_jsonb(g) -> 'fair' = 'true'
     or to_jsonb(g) -> 'max_in_flight_per_partition' <> '0' or to_jsonb(g) -> 'history_seconds' <> '0'
  limit 1;
  if used is not null then
    raise exception '% has settings that earlier releases ignore: reset maxOpen, fair, maxInFlightPerPartition and historySeconds with `waggle group configure`', used;
  end if;

  if to_regclass('waggle.cancelled_message') is not null then
    select format('consumer group %L of queue %L', g.name, q.name) into used
    from waggle.consumer_group g
    join waggle.queue q on q.id = g.queue_id
    where g.cancels and (
      exists (select from waggle.open_message m where m.group_id = g.id and m.cancelled)
      or exists (select from waggle.cancelled_message m
                 join waggle.partition p on p.id = m.partition_id
                 left join waggle.cursor c on c.partition_id = m.partition_id and c.group_id = g.id
                 where m.group_id = g.id and m.record_offset > greatest(c.committed, c.attempt_offset, -1)))
    limit 1;
  end if;
  if used is not null then
    raise exception '% has cancelled jobs that earlier releases would run: let its workers pass them, or seek or delete the group', used;
  end if;

  drop table if exists waggle.cancelled_message, waggle.cancelled_timer, waggle.message_history;
  alter table if exists waggle.open_message drop column if exists cancelled, drop column if exists redelivered_at;
  alter table waggle.consumer_group
    drop column if exists max_open,
    drop column if exists fair,
    drop column if exists max_in_flight_per_partition,
    drop column if exists history_seconds,
    drop column if exists cancels;
end $$;
