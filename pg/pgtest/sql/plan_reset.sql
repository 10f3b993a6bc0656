-- storeResetPlan: builds a statement that restores the present rows and sequence values, and stores it as the
-- comment of the database, where every test binary finds it. Only reads the tables.
-- The statement truncates, because DELETE would leave dead rows, which change table sizes and query plans.
do $build$
declare
  steps text := 'set local synchronous_commit = off;';
  relation regclass;
  content text;
  counter record;
begin
  for relation in select oid from pg_class where oid >= 16384 and relkind = 'r' loop
    execute format('select json_agg(t) from %s t', relation) into content;
    if content is null then
      steps := steps || format('if pg_relation_size(%L) > 0 then truncate %1$s; end if;', relation);
    else
      steps := steps || format($$
        if pg_relation_size(%1$L) <> %2$s or (select json_agg(t)::text from %1$s t) is distinct from %3$L then
          truncate %1$s;
          insert into %1$s overriding system value select * from json_populate_recordset(null::%1$s, %3$L);
        end if;$$, relation, pg_relation_size(relation), content);
    end if;
  end loop;

  for relation in select oid from pg_class where relkind = 'S' loop
    execute format('select last_value, is_called from %s', relation) into counter;
    steps := steps || format('perform setval(%L, %s, %L);', relation, counter.last_value, counter.is_called);
  end loop;

  execute format('comment on database %I is %L', current_database(), format('do %L', 'begin ' || steps || ' end'));
end
$build$
