-- SurveyQueues: the $2 queues after ID $1, those that the statistics show with unfinished messages, and those with the tenants $3
-- and names $4. Also the last ID of a full page, or 0. Locks nothing.
-- scans queue_stat: a page holds 60 queues, and an index on the counters would slow each update
with page as materialized (
  select q.id from waggle.queue q where q.id > $1::bigint order by q.id limit $2::int
)
select array(
         select id from page
         union
         select s.queue_id from waggle.queue_stat s where s.pending + s.processing > 0
         union
         select q.id from unnest($3::uuid[], $4::text[]) as n (tenant, name),
         lateral (select q.id from waggle.queue q where q.tenant = any (array[n.tenant]) and q.name = n.name order by q.tenant limit 1) q),
       (select case when count(*) = $2 then max(id) else 0 end from page)
