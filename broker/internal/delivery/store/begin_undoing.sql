-- QueueUndoing, under lock_group.sql: gives job $2 of queue $1, which is at offset $4 of partition $3, the mark $5 with the state $6 and the
-- body $7, which $8 says is encrypted. Of an earlier undoing it forgets the completed undos, and repeats the failed ones. The names of
-- undos are between $9 and $5.
with earlier as materialized (
  select * from (
    select s.ctid as place, s.state from waggle.job_step s where s.queue_id = $1 and s.job = $2 and s.name > $9::text and s.name < $5::text offset 0
  ) s
  where s.state <> 'waiting'
), forgotten as (
  delete from waggle.job_step where ctid = any (array(select place from earlier where state = 'completed'))
), repeated as (
  update waggle.job_step set state = 'waiting', ended_at = null, sealed = false, body = ''
  where ctid = any (array(select place from earlier where state = 'failed'))
), moved as (
  update waggle.stepped_job j set partition_id = $3::bigint, record_offset = $4::bigint
  where j.queue_id = $1 and j.job = $2 and ((j.partition_id, j.record_offset) <> ($3, $4)) is true
)
insert into waggle.job_step (queue_id, job, name, ordinal, kind, state, sealed, body, started_at)
values ($1, $2, $5, 0, 'undoing', $6::text, $8::boolean, $7::bytea, statement_timestamp())
on conflict (queue_id, job, name) do nothing
