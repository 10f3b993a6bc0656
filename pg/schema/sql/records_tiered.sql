-- checkTiered, under the exclusive lock on the gate: the first $3 tiered queues among those of records_down.sql. Locks nothing.
-- scans queue: a migration command checks the whole installation
select name from waggle.queue
where ($1::uuid is null or tenant = $1::uuid) and ($2::text[] is null or name = any ($2::text[]))
  and options ->> 'storage' in ('tiered', 'direct')
order by name limit $3::int
