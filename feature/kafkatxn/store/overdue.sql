-- Due: up to $2 IDs of tenant $1, or of all if that is null, whose transactions must be aborted. With null, also those that have been
-- idle for $3. Locks nothing.
select t.id from waggle.kafka_transaction t
cross join lateral (
  select (max(e.epoch) <> t.history) is true as interrupted,
         min(e.epoch) = t.history and bool_and(e.server ->> 'timeline' <> '')
           and count(distinct e.server - '{statistics,start,postmaster,timeline}'::text[]) = 1
           and bool_and(e.next_timeline is null or e.next_timeline = e.server ->> 'timeline' or (
             select s.value = 'true' from waggle.setting s where s.name = 'kafka:synchronous:' || e.epoch) is true) as lossless
  from (select e.epoch, e.server, lead(e.server ->> 'timeline') over (order by e.epoch) as next_timeline
        from waggle.kafka_epoch e where e.epoch >= t.history) e
) h
where t.state = 'Ongoing' and (t.changed_at + t.timeout < clock_timestamp()
         or h.interrupted and (t.groups <> '{}' or not h.lossless))
  and ($1::uuid is null or t.tenant = $1)
union all
select t.id from waggle.kafka_transaction t where $1::uuid is null and t.changed_at < now() - $3::interval and t.state <> 'Ongoing'
limit $2::int
