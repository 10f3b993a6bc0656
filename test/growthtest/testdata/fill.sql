-- Fills an installation with copies of the rows that a broker wrote for the queue "model". :scale is 1 or 10.
--
-- The default tenant gets two old queues of 10 partitions, p0 to p9. Their group "workers" has consumed everything.
--   old-jobs    key delivery; 10,000 * :scale each of segments, job histories, dead letters and pending timers
--   old-stream  partition delivery; 10,000 * :scale segments
-- It also gets 10,000 * :scale each of key-value pairs (namespace "old"), traces and audit entries.
--
-- 100 * :scale other tenants have the queues q1 to q5, each with 10 partitions, 160 segments and 180 timers.
-- Every queue has metrics for the last hour by minute, and for two days by hour.

create temporary table model_queue as select * from waggle.queue;
create temporary table model_segment as select * from waggle.segment;
create temporary table model_letter as select * from waggle.dead_letter;
create temporary table model_timer as select * from waggle.timer;
create temporary table model_history as select * from waggle.message_history limit 1;
analyze model_queue, model_segment, model_letter, model_timer, model_history;

insert into waggle.queue (tenant, name, options, write_format, read_floor, created_at)
select n.tenant, n.name, m.options, m.write_format, m.read_floor, now() - interval '1 year'
from model_queue m, lateral (
  select m.tenant, unnest(array['old-jobs', 'old-stream'])
  union all
  select md5(t::text)::uuid, 'q' || q from generate_series(1, 100 * :scale) t, generate_series(1, 5) q
) n (tenant, name);

-- Groups with key delivery have negative IDs.
create temporary table filled_queue as
select id, tenant, name,
       nextval('waggle.consumer_group_id_seq') * case when name in ('old-stream', 'q5') then 1 else -1 end as group_id,
       case when name like 'old-%' then 1000 * :scale else 16 end as segments,
       case name when 'old-jobs' then 1000 * :scale when 'old-stream' then 0 else 1 end as failures,
       case name when 'old-jobs' then 10000 * :scale when 'old-stream' then 0 else 180 end as timers
from waggle.queue where name <> 'model';

insert into waggle.consumer_group (id, queue_id, name, registered_at, created_at, delivery, history_seconds)
overriding system value
select group_id, id, 'workers', now() - interval '1 year', now() - interval '1 year',
       case when group_id < 0 then 'key' else 'partition' end, case when group_id < 0 then 30 * 86400 else 0 end
from filled_queue;

insert into waggle.open_message_change (group_id, version, token, last_id, deleted)
select group_id, v, v, 0, '{}' from filled_queue, generate_series(1, 10) v where group_id < 0;

insert into waggle.partition (queue_id, name, created_at)
select id, 'p' || n, now() - interval '1 year' from filled_queue, generate_series(0, 9) n order by id, n;

create temporary table filled_partition as
select p.id, p.queue_id, q.group_id, q.segments, q.failures
from waggle.partition p join filled_queue q on q.id = p.queue_id;

-- The segments span the 20 days up to yesterday. They are stored in the order of time, as appends would store them.
insert into waggle.segment (partition_id, base_offset, created_at, count, size, format, ids, body)
select p.id, n, now() - interval '21 days' + interval '20 days' * (n + 1) / p.segments - p.id * interval '1 ms',
       1, m.size, m.format, m.ids, m.body
from model_segment m, filled_partition p, generate_series(0, p.segments - 1) n
order by 3;

insert into waggle.cursor (partition_id, group_id, committed) select id, group_id, segments - 1 from filled_partition;

insert into waggle.partition_stat (partition_id, queue_id, next, segments, messages, bytes, consumed, newest, counted_at)
select p.id, p.queue_id, p.segments, p.segments, p.segments, p.segments * octet_length(m.body), p.segments,
       now() - interval '1 day' - p.id * interval '1 ms', now()
from filled_partition p, model_segment m;

insert into waggle.queue_stat (queue_id, partitions, segments, messages, bytes, consumed)
select queue_id, count(*), sum(segments), sum(messages), sum(bytes), sum(consumed) from waggle.partition_stat
group by queue_id
on conflict do nothing;

update waggle.statistics_pass set appended = now(), pass_at = now(), rounds = 1;

insert into waggle.dead_letter (queue_id, partition_id, group_name, record_offset, message_id, transaction_id, payload,
                                error, retry_count, pushed_at, failed_at)
select p.queue_id, p.id, 'workers', n, gen_random_uuid(), p.id || '-' || n, m.payload, m.error, m.retry_count,
       now() - interval '21 days', now() - interval '21 days' + interval '20 days' * (n + 1) / p.failures
from model_letter m, filled_partition p, generate_series(0, p.failures - 1) n
order by 11;

insert into waggle.message_history (group_id, partition_id, first_offset, ordinal, members, recorded_at, started_at,
                                    ended_at, attempt, sealed, outcome, state, hashes, body)
select p.group_id, p.id, n - n % 64, n % 64 + 1, 1::bigint << (n % 64),
       now() - interval '21 days' + interval '20 days' * (n + 1) / p.failures,
       m.started_at, m.ended_at, m.attempt, m.sealed, m.outcome, m.state, m.hashes, m.body
from model_history m, filled_partition p, generate_series(0, p.failures - 1) n
where p.group_id < 0
order by 6;

insert into waggle.timer (tenant, queue, timer_key, partition, transaction_id, message_id, content, size, zstd, sealed,
                          encrypted, producer_sub, deliver_at, due_at)
select q.tenant, q.name, 't' || n, 'p0', 't' || n, gen_random_uuid(), m.content, m.size, m.zstd, m.sealed, m.encrypted,
       m.producer_sub, m.deliver_at + (n + q.id) * interval '1 s', m.deliver_at + (n + q.id) * interval '1 s'
from model_timer m, filled_queue q, generate_series(1, q.timers) n;

insert into waggle.queue_metric (minutes, bucket, queue_id, broker, push_requests, push_messages)
select b.minutes, b.bucket, q.id, 'broker-1', b.minutes, b.minutes
from filled_queue q, (
  select 1, date_trunc('minute', now()) - n * interval '1 minute' from generate_series(1, 60) n
  union all
  select 60, date_trunc('hour', now()) - n * interval '1 hour' from generate_series(1, 48) n
) b (minutes, bucket)
order by b.bucket, q.id;

insert into waggle.group_metric (queue_id, group_name, minutes, bucket, completed, failed, retried, timed,
                                 duration_sum_ms, duration_max_ms, workers)
select q.id, 'workers', 1, date_trunc('minute', now()) - n * interval '1 minute', 1, 0, 0, 1, 10, 10, 1
from filled_queue q, generate_series(1, 20) n
order by n desc, q.id;

insert into waggle.kv (tenant, namespace, key, value, version, expires_at, updated_at)
select m.tenant, 'old', 'k' || n, '1', 1, now() + interval '30 days' + n * interval '1 s', now()
from model_queue m, generate_series(1, 10000 * :scale) n;

insert into waggle.trace (id, tenant, partition_id, queue_name, partition_name, transaction_hash, transaction_id,
                          group_name, event_type, data, names, created_at)
select gen_random_uuid(), q.tenant, p.id, q.name, p.name, decode(md5(n::text), 'hex'), n::text, 'workers', 'info', '{}',
       array['trace-' || n % 10], now() - n * interval '100 ms'
from filled_queue q join waggle.partition p on p.queue_id = q.id, generate_series(1, 1000 * :scale) n
where q.name = 'old-jobs';

insert into waggle.trace_name (tenant, name, created_at, trace_id, partition_id, transaction_hash)
select tenant, names[1], created_at, id, partition_id, transaction_hash from waggle.trace;

insert into waggle.audit_entry (id, recorded_at, tenant, subject, address, forwarded_for, via, action, queue, target,
                                outcome, old_settings, new_settings, details)
select gen_random_uuid(), now() - n * interval '1 s', tenant, subject, address, forwarded_for, via, action, 'old-jobs',
       target, outcome, old_settings, new_settings, details
from (select * from waggle.audit_entry limit 1) m, generate_series(1, 10000 * :scale) n;

update waggle.job set enabled = false;
