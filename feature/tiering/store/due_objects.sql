-- DueObjects: $4 objects whose names match $1 and whose delay has passed by both the database's time and the store's time $2.
-- Each comes with the time until which one of the beacons $3 protects it, and the unprotected ones are first. Locks nothing.
with due as not materialized (
  select o.name, o.delete_after,
         (select max(b.created_at + b.delete_delay) from waggle.object_beacon b
          where b.name = any ($3::text[]) and o.created_at <= b.inherited_at
            and o.delete_after < o.marked_at + b.delete_delay) as protected_until
  from waggle.object o
  where o.delete_after <= least(now(), $2::timestamptz) and o.name ~ $1::text
    and (select true from waggle.segment s where s.object_id = o.id limit 1) is null
)
(select name, protected_until from due where protected_until is null order by delete_after limit $4::int)
union all
(select name, protected_until from due where cardinality($3) > 0 and protected_until is not null order by delete_after limit 1)
