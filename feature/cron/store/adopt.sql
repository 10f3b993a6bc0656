-- Adopt: records that worker $4 declares the schedules of the tasks with the digests $5, in the queues $3 of app $2 of tenant $1.
-- Returns those of them that the broker has paused. Locks the worker's rows, and the schedules in the order of their names.
with stated as (
  update waggle.task_worker w set schedules = $5::text[]
  where w.worker = $4 and w.queue_id = any (array(
    select q.id from unnest($3::text[]) as i (name)
    cross join lateral (select q.id from waggle.queue q where q.tenant = any (array[$1::uuid]) and q.name = i.name
                        order by q.tenant limit 1) q))
), locked as materialized (
  select s.tenant, s.name, d.digest, s.next_at is null and s.paused_reason is not null as is_paused
  from waggle.schedule s
  cross join lateral (
    select translate(left(encode(sha256(convert_to(substr(s.name, length($2::text) + 2), 'UTF8')), 'base64'), 6), '+/', '-_') as digest
  ) d
  where s.tenant = $1 and s.name > $2 || '.' and s.name < $2 || '/' and (s.queue = any ($3) and d.digest = any ($5)) is true
  order by s.name for update of s
), marked as (
  update waggle.schedule s set task_digest = l.digest from locked l
  where s.tenant = any (array[l.tenant]) and s.name = l.name and s.task_digest is null
)
select name from locked where is_paused
