-- A table with rows is kept, so that sources still drop duplicates after the next upgrade.
drop index if exists waggle.timer_dead;

do $$
begin
  if to_regclass('waggle.source_key') is not null then
    lock table waggle.source_key;
    if not exists (select from waggle.source_key) then
      drop table waggle.source_key;
    end if;
  end if;
end $$;
