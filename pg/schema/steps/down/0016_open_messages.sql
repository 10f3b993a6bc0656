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
  limit 1;
  if used is not null then
    raise exception '% has settings that earlier releases ignore: reset them with `waggle group configure`, or delete the group', used;
  end if;

  drop table if exists waggle.open_message, waggle.open_message_change;
  alter table waggle.consumer_group
    drop column if exists delivery,
    drop column if exists max_in_flight,
    drop column if exists rate_per_second,
    drop column if exists paused,
    drop column if exists rate_tokens,
    drop column if exists rate_at;
end $$;
