-- Earlier builds would ignore limits and pauses. One statement, so that none is set between the check and the drop.
do $$
declare
  used text;
begin
  lock table waggle.consumer_group;
  if to_regclass('waggle.task') is not null then
    select format('task %L of queue %L', t.name, q.name) into used
    from waggle.task t
    join waggle.queue q on q.id = t.queue_id
    where t.paused or t.concurrency > 0 or t.rate_per_second > 0
    limit 1;
  end if;
  if used is not null then
    raise exception '% has a limit or a pause that earlier releases ignore: run `waggle task unlimit` or `waggle task resume`', used;
  end if;

  update waggle.consumer_group set generation = generation + 1 where id < 0 and name = 'tasks';
  drop table if exists waggle.task, waggle.task_rate;
  alter table if exists waggle.open_message drop column if exists task, drop column if exists task_value;
end $$;
