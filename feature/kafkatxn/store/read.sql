-- Lock and Find: the transactional IDs $1, with the totals of their open transactions. overdue.sql has the same condition.
-- A crash begins an epoch that keeps the server's system, timeline and copy. Without a timeline, it may have been a failover.
-- A new timeline loses nothing either if the epoch before it had synchronous replication; see note_replication.sql.
select t.id, t.tenant, t.name, t.producer, t.epoch, t.previous_producer, t.previous_epoch, t.state, t.timeout, t.changed_at, t.groups,
       (t.state = 'Ongoing' and (t.changed_at + t.timeout < clock_timestamp()
         or h.interrupted and (t.groups <> '{}' or not h.lossless))) is true,
       h.interrupted, h.interrupted and not h.lossless,
       p.segments, p.bytes, clock_timestamp()
from waggle.kafka_transaction t
cross join lateral (
  select (max(e.epoch) <> t.history) is true as interrupted,
         min(e.epoch) = t.history and bool_and(e.server ->> 'timeline' <> '')
           and count(distinct e.server - '{statistics,start,postmaster,timeline}'::text[]) = 1
           and bool_and(e.next_timeline is null or e.next_timeline = e.server ->> 'timeline' or (
             select s.value = 'true' from waggle.setting s where s.name = 'kafka:synchronous:' || e.epoch) is true) as lossless
  from (select e.epoch, e.server, lead(e.server ->> 'timeline') over (order by e.epoch) as next_timeline
        from waggle.kafka_epoch e where e.epoch >= t.history) e
) h
cross join lateral (
  select coalesce(sum(p.segments), 0)::bigint as segments, coalesce(sum(p.bytes), 0)::bigint as bytes
  from waggle.kafka_transaction_partition p where p.transaction_id = t.id
) p
where t.id = any ($1::uuid[])
