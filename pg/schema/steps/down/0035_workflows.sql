-- Earlier builds would hand the rows of undos to workers as steps. One statement, so that none is stored meanwhile.
do $$
begin
  lock table waggle.queue, waggle.consumer_group;
  if to_regclass('waggle.job_step') is not null then
    delete from waggle.job_step where kind in ('undo', 'undoing');
  end if;

  update waggle.consumer_group g set generation = generation + 1 where to_jsonb(g) -> 'undoes' = 'true';
  drop table if exists waggle.job_mailbox, waggle.job_message;
  alter table waggle.consumer_group drop column if exists undoes;
  alter table waggle.queue drop column if exists undoes;
end $$;
