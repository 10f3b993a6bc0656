-- ExpireShared: deletes up to $1 overrides that are only a hold which has ended. It locks their apps first, and skips locked ones. Brokers
-- need not learn of it. $2 and the result are those of package sweep.
with ended as materialized (
  select o.ctid as place, o.app_id from waggle.limit_override o
  where o.concurrency = 0 and o.rate = 0
    and o.held_until >= coalesce(($2::jsonb ->> 'holds')::timestamptz, '-infinity') and o.held_until < now()
  order by o.held_until limit $1
), apps as materialized (
  select a.id from waggle.limit_app a where a.id = any (array(select distinct app_id from ended)) for no key update skip locked
), deleted as (
  delete from waggle.limit_override o
  where o.ctid = any (array(select e.place from ended e where e.app_id in (select id from apps)))
    and (o.concurrency = 0 and o.rate = 0 and o.held_until < now()) is true
  returning o.app_id, o.held_until
), counted as (
  update waggle.limit_app a set overrides = a.overrides - (select count(*) from deleted d where d.app_id = a.id)
  where a.id = any (array(select id from apps))
)
select 'holds', count(*), to_jsonb(max(held_until)) from deleted
