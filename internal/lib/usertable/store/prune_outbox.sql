delete from "outbox" where "id" in (
  select "id" from "outbox" where "state" = 'sent' and "updated_at" < now() - make_interval(days => $1) limit 10000 for update skip locked)
