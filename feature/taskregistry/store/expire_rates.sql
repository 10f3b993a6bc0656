-- Expire: deletes up to $1 rows whose balances have refilled, or whose group is gone. It finds each group with one probe. $2 and the
-- result are those of package sweep. Skips locked rows.
with recursive groups (id) as (
  (select group_id from waggle.task_rate where group_id < 0 order by group_id, full_at limit 1)
  union all
  select (select r.group_id from waggle.task_rate r where r.group_id > g.id order by r.group_id, r.full_at limit 1)
  from groups g where g.id is not null
), deleted as (
  delete from waggle.task_rate
  where ctid = any (array(
    select o.ctid from groups g
    cross join lateral (
      select r.ctid from waggle.task_rate r
      where r.group_id = g.id and r.full_at >= coalesce(($2::jsonb ->> g.id::text)::timestamptz, '-infinity')
        and r.full_at < coalesce((select now() from waggle.consumer_group c where c.id = g.id), 'infinity')
      order by r.full_at limit $1 for update skip locked
    ) o
    limit $1
  ))
  returning group_id, full_at
)
select group_id::text, count(*), to_jsonb(max(full_at)) from deleted group by group_id
