-- The schema is created in one transaction, and only if the database is still empty.
begin isolation level read committed;
set local lock_timeout = '2min';
select pg_advisory_xact_lock(%[1]d, %[2]d) as locked \gset
select not exists (select from pg_tables where schemaname = 'waggle' and tablename = 'schema_step') as empty \gset
\if :empty
do $$ begin
  if current_setting('server_encoding') not in ('UTF8', 'SQL_ASCII') then
    raise 'waggle needs a UTF8 database: CREATE DATABASE name ENCODING ''UTF8'' LOCALE ''C'' TEMPLATE template0';
  end if;
end $$;
%[3]s
\endif

do $$ begin
  if not exists (select from waggle.schema_step where scope = 'system' and version = %[4]d) then
    raise 'this script is for an empty database, but an older waggle schema exists; run `waggle migrate up --print` again';
  end if;
end $$;
commit;
