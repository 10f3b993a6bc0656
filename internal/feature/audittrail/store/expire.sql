-- Expire: deletes at most $2 entries that are older than $1 s. Locks them, and skips those that another run has locked.
delete from waggle.audit_entry
where id = any (array(
  select e.id from waggle.audit_entry e
  where e.recorded_at < now() - make_interval(secs => $1)
  order by e.recorded_at limit $2 for update skip locked
))
