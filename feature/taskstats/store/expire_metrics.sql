-- Expire: deletes up to $4 rows of one minute that are older than $1 seconds, and as many of $2 minutes that are older than
-- $3 seconds. $5 and the result are those of package sweep. Skips locked rows.
with deleted as (
  delete from waggle.task_metric
  where ctid = any (array(
    select o.ctid
    from (values (1, $1::float8), ($2::int, $3::float8)) k (minutes, kept)
    cross join lateral (
      select m.ctid from waggle.task_metric m
      where m.minutes = k.minutes and m.bucket < now() - make_interval(secs => k.kept)
        and m.bucket >= coalesce(($5::jsonb ->> k.minutes::text)::timestamptz, '-infinity')
      order by m.bucket limit $4 for update skip locked
    ) o
  ))
  returning minutes, bucket
)
select minutes::text, count(*), to_jsonb(max(bucket)) from deleted group by minutes
