-- Expire: deletes up to $3 brief periods that ended over $1 seconds ago, and as many others that ended over $2 seconds ago. Skips
-- locked rows. $4 and the result are those of package sweep.
with deleted as (
  delete from waggle.idle_period
  where ctid = any (array(
    select o.ctid
    from (values (true, $1::float8), (false, $2::float8)) k (brief, kept)
    cross join lateral (
      select p.ctid from waggle.idle_period p
      where p.brief = k.brief and p.until >= coalesce(($4::jsonb ->> k.brief::text)::timestamptz, '-infinity')
        and p.until < now() - make_interval(secs => k.kept) and p.parked >= 0
      order by p.until limit $3 for update skip locked
    ) o))
  returning brief, until
)
select k.brief::text, count(d.until), to_jsonb(max(d.until))
from (values (true), (false)) k (brief) left join deleted d on d.brief = k.brief
group by 1
