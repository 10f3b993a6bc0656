-- Prune: deletes the processed rows of source $2 that have not changed for $1 days. Skips locked rows.
-- A worker that does not maintain updated_at leaves it too old, or null, but it does set processed_at.
delete from "inbox" where "id" in (
  select "id" from "inbox"
  where "state" = 'processed' and "source" = $2
    and ("updated_at" < now() - make_interval(days => $1) or "updated_at" is null)
    and greatest("created_at", "processed_at") < now() - make_interval(days => $1)
  limit 10000 for update skip locked)
