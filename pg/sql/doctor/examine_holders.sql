-- Examination.Holders: who keeps dead rows of this database from being cleaned up, the oldest first. A session of another
-- database holds back nothing here, unless it sends WAL for a standby, and a vacuum nothing anywhere. Sessions of other roles show neither their
-- snapshot nor anything else to a role without pg_read_all_stats: they are counted instead. Locks nothing.
with holder as (
  select 'session' as kind, pid, usename::text as role, application_name as name, coalesce(state, '') as state, xact_start as since,
    greatest(age(backend_xmin), age(backend_xid)) as transactions
  from pg_stat_activity
  where (backend_xmin is not null or backend_xid is not null) and pid <> pg_backend_pid()
    and (datname = current_database() or datname is null) and pid not in (select pid from pg_stat_progress_vacuum)
  union all
  select 'prepared', 0, owner::text, gid, '', prepared, age(transaction)
  from pg_prepared_xacts where database = current_database()
  union all
  select 'slot', coalesce(active_pid, 0), '', slot_name::text, case when active then 'active' else 'inactive' end, null, age(xmin)
  from pg_replication_slots where xmin is not null
)
select kind, pid, role, name, state, coalesce(extract(epoch from clock_timestamp() - since), 0)::float8, transactions
from holder
order by transactions desc, since
limit 5
