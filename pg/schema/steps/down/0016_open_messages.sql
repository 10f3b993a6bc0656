-- Earlier builds would ignore these settings, and deliver settled messages again. One statement, so that no group is configured
-- between the check and the drop.
do $$
declare
  used text;
begin
  lock table waggle.consumer_group;
  select format('consumer group %L of queue %L', g.name, q.name) into used
  from waggle.consumer_group g
  join waggle.queue q on q.id = g.queue_id
  where g.id < 0 or to_jsonb(g) -> 'paused' = 'true' or (to_jsonb(g) ->> 'rate_per_second')::float8 > 0
     or to_jsonb(g) -> 'topics' <> '[]' or to_jsonb(g) ->> 'filter' <> ''
  limit 1;
  if used is not null then
    raise exception '% has settings that earlier releases ignore: reset them with `waggle group configure`, or delete the group', used;
  end if;

  -- Pending replays become dead letters again.
  if to_regclass('waggle.replay') is not null then
    insert into waggle.dead_letter (queue_id, partition_id, group_name, record_offset, message_id, transaction_id, producer_sub,
                                    payload, sealed, pushed_at, error, retry_count)
    select r.queue_id, r.partition_id, r.group_name, r.record_offset, r.message_id, r.transaction_id, r.producer_sub,
           r.payload, r.sealed, r.pushed_at, r.error, r.retry_count
    from waggle.replay r
    where not exists (select from waggle.dead_letter d
                      where d.partition_id = r.partition_id and d.record_offset = r.record_offset and d.group_name = r.group_name)
    order by r.id;
  end if;
  update waggle.queue set options = options - 'groupLimits', version = version + 1 where options -> 'groupLimits' is not null;

  drop table if exists waggle.open_message, waggle.open_message_change, waggle.replay;
  alter table waggle.consumer_group
    drop column if exists delivery,
    drop column if exists max_in_flight,
    drop column if exists rate_per_second,
    drop column if exists paused,
    drop column if exists topics,
    drop column if exists filter,
    drop column if exists rate_tokens,
    drop column if exists rate_at;
end $$;
