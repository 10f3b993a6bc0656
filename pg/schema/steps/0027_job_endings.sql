-- scope: system
-- kind: additive
-- What a job's status cannot tell from the log and the cursors, and the metrics of idle queues. Earlier builds ignore these tables.

-- What became of a delayed or spooled push, whose message ID does not encode a place. ending is 'stored', 'cancelled' or 'replaced'.
-- A stored one has the place of its message, or of the original that it duplicated. The others have the key of their timer.
create table if not exists waggle.deferred_job (
  tenant        uuid not null,
  message_id    uuid not null,
  partition_id  bigint,
  record_offset bigint,
  expires_at    timestamptz not null,
  queue         text collate "C" not null,
  ending        text not null,
  timer_key     text collate "C",
  primary key (tenant, queue, message_id)
);

create index if not exists deferred_job_expiry on waggle.deferred_job (expires_at);

create index if not exists deferred_job_cancelled on waggle.deferred_job (tenant, queue, timer_key) where ending = 'cancelled';

-- The jobs from first_offset and below next_offset, which a group has lost unprocessed. The ranges of a group do not overlap.
-- A row of group 0 only says why the messages left the log, for jobs that were open then and are dropped later. With for_all, the
-- queue had no group yet, so the range applies to every group.
create table if not exists waggle.dropped_range (
  partition_id bigint not null,
  group_id     bigint not null,
  first_offset bigint not null,
  next_offset  bigint not null,
  expires_at   timestamptz not null,
  for_all      boolean not null default false,
  reason       text not null,
  primary key (partition_id, group_id, first_offset)
);

create index if not exists dropped_range_expiry on waggle.dropped_range (expires_at);

-- An unbroken series of one broker's metric writes. seen_at is the last one. A run that has expired is never renewed.
create table if not exists waggle.idle_run (
  id         uuid primary key,
  seen_at    timestamptz not null,
  expires_at timestamptz not null
) with (fillfactor = 50);

-- Stands for the metric writes from since to until, which would all have said the same. While until is infinity, the period reaches
-- to its run's seen_at. With an empty group_name, a queue had parked waiting pops, empty_pops a minute, and no other activity.
-- Otherwise a worker was in the group, since connected_at; its columns are those of group_worker. brief periods are deleted sooner.
create table if not exists waggle.idle_period (
  run          uuid not null,
  number       bigint not null,
  queue_id     bigint not null,
  since        timestamptz not null,
  until        timestamptz not null default 'infinity',
  parked       bigint not null,
  empty_pops   double precision not null,
  digest       bigint not null,
  connected_at timestamptz not null,
  brief        boolean not null default false,
  broker       text collate "C" not null,
  group_name   text collate "C" not null,
  name         text not null,
  host         text not null,
  client       text not null,
  subject      text not null,
  primary key (run, number)
);

create index if not exists idle_period_queue on waggle.idle_period (queue_id, group_name, until);

-- The condition is always true. It keeps the statements for one queue from choosing this index while the table is empty.
create index if not exists idle_period_age on waggle.idle_period (brief, until) where parked >= 0;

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
    execute format('grant %s on waggle.deferred_job, waggle.dropped_range, waggle.idle_run, waggle.idle_period to %s',
                   held.privilege_type, held.grantee);
  end loop;
end $$;

-- Earlier builds rewrote a queue in an older record format without correcting its counted size. That raised the queue's version.
-- Counters with another log start are ignored by exact counts, and the statistics job counts them again.
-- A queue with a size limit is left out, because it would seem smaller meanwhile.
update waggle.partition_stat set start = -1
where partition_id in (
  select s.partition_id from waggle.partition_stat s join waggle.queue q on q.id = s.queue_id
  where q.version > 1 and q.write_format < 5 and not q.options ? 'maxBytes' and s.start >= 0 and s.segments > s.gone_segments
  order by s.partition_id for update of s);
