-- reset: whether a test has changed more than rows and sequence values. $1: the owner. $2: when the test got the
-- database. $3: its OID then. Locks nothing.
-- Any DDL or GRANT writes to a catalog, and a session reports its writes when it ends, at the latest. Reading those
-- counters is much cheaper than comparing the catalogs. The OIDs of user objects start at 16384.
select exists (
    select from pg_class c
    where relkind in ('r', 't') and not relisshared and 0 < case
      when c.oid < 16384 then
        pg_stat_get_tuples_inserted(c.oid) + pg_stat_get_tuples_updated(c.oid) + pg_stat_get_tuples_deleted(c.oid)
      else
        pg_stat_get_vacuum_count(c.oid) + pg_stat_get_autovacuum_count(c.oid)
          + pg_stat_get_analyze_count(c.oid) + pg_stat_get_autoanalyze_count(c.oid)
      end)
  -- The counters prove nothing if the test has cleared them or replaced the database.
  or coalesce(pg_stat_get_db_stat_reset_time(d.oid) >= $2, false) or d.oid <> $3
  -- The shared catalogs have no counters for each database.
  or datdba <> $1::text::regrole or datistemplate or datconnlimit <> -1 or datacl is not null
  or exists (select from pg_db_role_setting where setdatabase = d.oid)
  or exists (select from pg_shdescription where objoid = d.oid)
  or exists (select from pg_get_replication_slots() where datoid = d.oid)
from pg_database d where datname = current_database()
