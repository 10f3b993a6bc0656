-- Retention.Run: the partitions after $1, a page of $2, and those among them where a rule seems to apply. The rules
-- stand in parallel arrays by queue ($3): seconds of retention ($4), completed ($5), maximum wait ($6), null = none.
-- Only a look at the first segment with a body decides, so an idle partition costs few index probes; the step decides
-- again under the lock. Sightings count as in retention_empty.sql. Locks nothing.
-- It also examines the partitions $7, and returns agenda.Waits. Where only consumers hold a segment back, the wait is a tenth of
-- the time for which they have done so, up to five minutes.
with walked as materialized (
  select p.id, p.queue_id from waggle.partition p where p.id > $1::bigint order by p.id limit $2::int
), page as materialized (
  select * from walked
  union
  select p.* from unnest($7::bigint[]) as listed (id)
  cross join lateral (select p.id, p.queue_id from waggle.partition p where p.id = listed.id limit 1) p
), rule as materialized (
  select r.queue_id, c.now - make_interval(secs => r.retention) as retention,
         c.now - make_interval(secs => r.completed) as completed, c.now - make_interval(secs => r.max_wait) as max_wait
  from unnest($3::bigint[], $4::float8[], $5::float8[], $6::float8[]) as r (queue_id, retention, completed, max_wait),
       (select clock_timestamp() as now) c
), examined as materialized (
  select p.id, p.queue_id, least(f.created_at - r.retention, case
    when f.created_at >= greatest(r.completed, r.max_wait) then f.created_at - greatest(r.completed, r.max_wait)
    when f.created_at < greatest(r.completed, r.max_wait) and (f.created_at < r.retention) is not true then (
      select case
        when f.last <= u.upto then least(f.created_at - r.completed, (
          select case when w.base_offset + w.count - 1 > u.upto
                      then least(w.created_at, n.seen[width_bucket(w.base_offset + w.count - 1, n.ends) + 1]) - r.max_wait end
          from waggle.segment w
          where r.max_wait is not null and w.partition_id = p.id and w.base_offset <= u.upto + 1 order by w.base_offset desc limit 1))
        else least(f.created_at - r.max_wait, (r.completed - f.created_at) / 10, interval '5 minutes') end
      from (
        -- Groups and cursors are read from the end of their indexes, where the live versions are.
        with recursive groups as (
          (select g.id, g.name, g.registered_at from waggle.consumer_group g where g.queue_id = p.queue_id order by g.name desc limit 1)
          union all
          select g.* from groups b,
          lateral (select g.id, g.name, g.registered_at from waggle.consumer_group g
                   where g.queue_id = p.queue_id and g.name < b.name order by g.name desc limit 1) g
        ), cursors as (
          (select k.group_id, k.committed from waggle.cursor k where k.partition_id = p.id order by k.group_id desc limit 1)
          union all
          select k.* from cursors b,
          lateral (select k.group_id, k.committed from waggle.cursor k
                   where k.partition_id = p.id and k.group_id < b.group_id order by k.group_id desc limit 1) k
        )
        select case when not exists (
                 select id from groups where registered_at is not null except select group_id from cursors
               ) then min(committed) end as upto
        from cursors
      ) u) end) as wait
  from page p
  join rule r on r.queue_id = p.queue_id
  left join lateral (select l.live_offset from waggle.log_start l where l.partition_id = p.id limit 1) l on true
  left join lateral (
    select n.* from waggle.setting t, jsonb_to_record(t.value) as n (ends bigint[], seen timestamptz[])
    where (select max(created_at) from waggle.segment where created_at > now()) is not null and t.name = 'clock:log:' || p.id and t.changed_at > now() limit 1
  ) n on true
  cross join lateral (
    select s.base_offset, s.base_offset + s.count - 1 as last,
           least(s.created_at, n.seen[width_bucket(s.base_offset + s.count - 1, n.ends) + 1]) as created_at
    from waggle.segment s
    where s.partition_id = p.id
      and s.base_offset + s.count > coalesce(l.live_offset, 0)
      and s.base_offset >= coalesce((select max(b.base_offset) from waggle.segment b
                                     where b.partition_id = p.id and b.base_offset <= l.live_offset), 0)
    order by s.base_offset limit 1
  ) f
), due as materialized (
  select id, queue_id from examined where wait < interval '0'
)
select (select count(*) from walked), coalesce((select max(id) from walked), 0),
       array(select id from due order by id), array(select queue_id from due order by id),
       (select jsonb_object_agg(id, extract(epoch from wait)) from examined where wait is not null)
