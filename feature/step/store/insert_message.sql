-- InsertMessage, under lock_app.sql: stores the message $3 on topic $4 for job $2 of queue $1, unless it is known or the job would exceed $8
-- unread messages or $9 bytes. Its body is $5, which $6 says is encrypted, and which has $7 bytes as text. The job has the timer $10, or is
-- at offset $12 of partition $11, or has neither if it is being copied. It was then sent at $13.
-- It marks the job's waits for the topic, and returns whether the message was known, whether it is stored now, and whether it has
-- marked a wait.
with job as materialized (
  select (select true from waggle.job_message m where m.queue_id = $1 and m.job = $2 and m.id = $3) is true as is_known,
         $9::int - $7::int - coalesce((select j.bytes from waggle.stepped_job j where j.queue_id = $1 and j.job = $2), 0) as room
), counted as (
  insert into waggle.job_mailbox as b (queue_id, job, check_at, timer_key, sent, unread, bytes)
  select $1, $2, now() + interval '1 day', nullif($10::text, ''), 1, 1, $7 from job where not is_known and room >= 0
  on conflict (queue_id, job) do update set sent = b.sent + 1, unread = b.unread + 1, bytes = b.bytes + excluded.bytes
  where b.unread < $8::int and b.bytes <= (select room from job)
  returning b.sent
), inserted as (
  insert into waggle.job_message (queue_id, job, id, number, topic, stored_at, size, sealed, body)
  select $1, $2, $3, c.sent, $4::text, least($13::timestamptz, statement_timestamp()), $7, $6::boolean, $5::bytea from counted c
), placed as (
  -- This row is kept while the job is needed, and the mailbox is kept with it.
  insert into waggle.stepped_job (queue_id, job, partition_id, record_offset, check_at, steps, bytes)
  select $1, $2, $11::bigint, $12::bigint, now() + interval '1 day', 0, 0 from counted where $11 <> 0
  on conflict (queue_id, job) do nothing
), marked as (
  update waggle.job_step set ended_at = statement_timestamp()
  where exists (select from counted) and ctid = any (array(
    select s.ctid from (
      select s.ctid, s.queue_id, s.ended_at, s.awaits from waggle.job_step s
      where s.awaits > $2::text || e'\n' and s.awaits < $2::text || e'\x0b' and s.state = 'waiting' offset 0
    ) s
    where s.queue_id = $1 and s.ended_at is null and $4 = any ((string_to_array(s.awaits, e'\n'))[2:])))
  returning job
)
select is_known, exists (select from counted), exists (select from marked) from job
