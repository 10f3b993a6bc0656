-- A table with rows is kept, and the next upgrade relays them.
do $$
begin
  if to_regclass('waggle.outbox') is not null then
    lock table waggle.outbox;
    if not exists (select from waggle.outbox) then
      drop table waggle.outbox;
    end if;
  end if;
end $$;
