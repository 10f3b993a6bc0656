do $$
begin
  lock table waggle.consumer_group;
  update waggle.consumer_group g set generation = generation + 1 where to_jsonb(g) -> 'undoes' = 'true';
  drop table if exists waggle.job_mailbox, waggle.job_message;
  alter table waggle.consumer_group drop column if exists undoes;
end $$;
