-- Each task keeps its first limit, for itself and for each priority. One statement, so that no round shares a limit meanwhile.
do $$
begin
  lock table waggle.consumer_group;
  update waggle.consumer_group set generation = generation + 1 where id < 0 and name = 'tasks';
  drop table if exists waggle.limit_app, waggle.limit_override, waggle.limit_log;
  alter table if exists waggle.task drop column if exists limits;
end $$;
