-- scope: system
-- kind: floor
-- Messages to jobs, and the undoing of steps. Earlier builds would end a job without its undos, and suspend one that has a message.
--
-- job_step gets these kinds:
--   receive  A wait for a message. awaits has the job's key and the topics, joined by line feeds. While it waits, ended_at is set if a
--            message may be there. body is a copy of the message's.
--   retry    The pause before a step is repeated. Each repeat replaces it.
--   patch    The answer of patched.
-- A wait's ended_at is when its outcome took its place in the order, which can be after its deadline.

-- A job that has been sent a message. job is its idempotency key, and timer_key is set if it was delayed then. sent counts its rows in
-- job_message, and unread and bytes those that have a body. From check_at on, the leader may delete it with them. Rows of both tables
-- change under the lock of the queue's group tasks.
create table if not exists waggle.job_mailbox (
  queue_id  bigint not null,
  check_at  timestamptz not null,
  job       uuid not null,
  sent      integer not null,
  unread    integer not null,
  bytes     integer not null,
  timer_key text collate "C",
  primary key (queue_id, job)
) with (fillfactor = 80, autovacuum_vacuum_scale_factor = 0.05);

create index if not exists job_mailbox_age on waggle.job_mailbox (check_at);

-- A message to a job. id is the sender's, and number rises from 1 within a job. body is JSON text with the topic and the value, and size
-- is that of the text. body is null once a wait has taken it; the row stays, so that a resend is known.
create table if not exists waggle.job_message (
  queue_id  bigint not null,
  stored_at timestamptz not null,
  job       uuid not null,
  number    integer not null,
  size      integer not null,
  sealed    boolean not null,
  id        text collate "C" not null,
  topic     text collate "C" not null,
  body      bytea,
  primary key (queue_id, job, id)
) with (autovacuum_vacuum_scale_factor = 0.05);

create index if not exists job_message_unread on waggle.job_message (job, topic, queue_id, number) where body is not null;

-- Brokers write these tables at once, so every role gets the privileges that it has on the cursors.
do $$
declare
  held record;
begin
  for held in
    select a.privilege_type, case when a.grantee = 0 then 'public' else a.grantee::regrole::text end as grantee
    from pg_class c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) a
    where c.oid = 'waggle.cursor'::regclass and a.privilege_type in ('SELECT', 'INSERT', 'UPDATE', 'DELETE')
      and pg_get_userbyid(a.grantee) <> current_user
  loop
    execute format('grant %s on waggle.job_mailbox, waggle.job_message to %s', held.privilege_type, held.grantee);
  end loop;
end $$;

-- The queue may have jobs with a step to undo, and its group tasks looks for them. The queue's flag outlasts the group, whose own
-- changes only with the generation. These are last, because their locks stop all pushes and rounds.
alter table waggle.queue add column if not exists undoes boolean not null default false;
alter table waggle.consumer_group add column if not exists undoes boolean not null default false;
