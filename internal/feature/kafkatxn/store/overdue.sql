-- Due: up to $2 IDs of tenant $1, or of all if that is null, whose transactions must be aborted. With null, also those that have been
-- idle for $3. Locks nothing.
select t.id from waggle.kafka_transaction t
where t.state = 'Ongoing' and (t.changed_at + t.timeout < clock_timestamp()
         or t.history <> (select max(e.epoch) from waggle.kafka_epoch e))
  and ($1::uuid is null or t.tenant = $1)
union all
select t.id from waggle.kafka_transaction t where $1::uuid is null and t.changed_at < now() - $3::interval and t.state <> 'Ongoing'
limit $2::int
