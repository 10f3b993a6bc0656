delete from "inbox" where "id" in (
  select "id" from "inbox" where "state" = 'processed' and "created_at" < now() - make_interval(days => $1) and "source" = $2 limit 10000 for update skip locked)
