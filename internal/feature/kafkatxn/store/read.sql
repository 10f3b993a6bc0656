-- Lock and Find: the transactional IDs $1, with the totals of their open transactions. overdue.sql has the same condition.
select t.id, t.tenant, t.name, t.producer, t.epoch, t.previous_producer, t.previous_epoch, t.state, t.timeout, t.changed_at, t.groups,
       (t.state = 'Ongoing' and (t.changed_at + t.timeout < clock_timestamp()
         or t.history <> (select max(e.epoch) from waggle.kafka_epoch e))) is true,
       coalesce(t.history <> (select max(e.epoch) from waggle.kafka_epoch e), false),
       p.segments, p.bytes, clock_timestamp()
from waggle.kafka_transaction t
cross join lateral (
  select coalesce(sum(p.segments), 0)::bigint as segments, coalesce(sum(p.bytes), 0)::bigint as bytes
  from waggle.kafka_transaction_partition p where p.transaction_id = t.id
) p
where t.id = any ($1::uuid[])
