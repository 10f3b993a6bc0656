-- Prune: deletes old sent rows. The sequence tells rows apart where a partitioned table repeats an ID.
-- scans application_outbox: an application's table has no index of its sent rows
delete from "outbox" where ("id", coalesce("sequence", 0)) in (
  select "id", coalesce("sequence", 0) from "outbox"
  where "state" = 'sent' and "updated_at" < now() - make_interval(days => $1) limit 10000 for update skip locked)
