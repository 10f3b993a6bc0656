-- Tables with rows are kept: earlier builds ignore them, and the next upgrade finds them again.
do $$
declare
  relation regclass;
  used boolean;
begin
  foreach relation in array array[to_regclass('waggle.schedule'), to_regclass('waggle.timer'), to_regclass('waggle.kv')] loop
    continue when relation is null;
    execute format('lock table %s', relation);
    execute format('select exists (select from %s)', relation) into used;
    if not used then
      execute format('drop table %s', relation);
    end if;
  end loop;
end $$;
