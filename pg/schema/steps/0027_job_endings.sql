-- scope: system
-- kind: additive
-- What a job's status cannot tell from the log and the cursors, the metrics of idle queues, unique jobs and flows.
-- Earlier builds ignore these tables.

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

-- The jobs that hold a unique value, newest first. digest covers the app, the task and the value. message_id is that of the newest
-- job, and request the transaction ID of the last submit that changed it. From check_at on, the leader may delete the row.
create table if not exists waggle.unique_job (
  tenant     uuid not null,
  message_id uuid not null,
  check_at   timestamptz not null,
  digest     bytea not null,
  owner      bytea not null,
  request    text not null,
  jobs       jsonb not null,
  primary key (tenant, digest)
);

create index if not exists unique_job_age on waggle.unique_job (check_at);

-- ref is the broker's name for a flow, and id the client's. stage is the latest that has started; running and failed count its jobs.
-- ready_at is set while the next stage must start, and ended_at while nothing runs or can start.
create table if not exists waggle.flow (
  ref         uuid primary key,
  tenant      uuid not null,
  created_at  timestamptz not null default now(),
  ready_at    timestamptz,
  ended_at    timestamptz,
  bytes       bigint not null,
  stage       integer not null,
  running     integer not null,
  failed      integer not null default 0,
  continues   boolean not null,
  cancelled   boolean not null default false,
  id          text collate "C" not null,
  name        text not null,
  owner       bytea not null,
  blocked     text not null default '',
  queues      text[] not null,
  stage_sizes integer[] not null,
  singles     boolean[] not null,
  unique (id, tenant)
) with (fillfactor = 80, autovacuum_vacuum_scale_factor = 0.02);

-- The condition is always true. It keeps a search by ID from choosing this index while the table is empty.
create index if not exists flow_order on waggle.flow (tenant, ref) where bytes >= 0;

create index if not exists flow_unfinished on waggle.flow (tenant, ref) where ended_at is null or failed > 0 and not continues;

create index if not exists flow_ready on waggle.flow (ready_at) where ready_at is not null and blocked = '';

create index if not exists flow_blocked on waggle.flow (ready_at) where ready_at is not null and blocked <> '';

create index if not exists flow_age on waggle.flow (ended_at) where ended_at is not null;

-- A job of a flow, which changes only under the flow's lock. state is 'waiting', 'running', 'replayed' or a final one. body is the
-- message of a waiting job, encoded like a timer's, and the error and result of one that has ended. partition is null if the
-- message's key selects it. The place is set from the start on.
create table if not exists waggle.flow_job (
  flow          uuid not null,
  group_id      bigint,
  partition_id  bigint,
  record_offset bigint,
  position      integer not null,
  stage         integer not null,
  replays       integer not null default 0,
  sealed        boolean not null,
  state         text collate "C" not null,
  queue         text not null,
  group_name    text not null,
  partition     text,
  task          text not null,
  body          bytea,
  primary key (flow, position)
) with (autovacuum_vacuum_scale_factor = 0.02);

create index if not exists flow_job_place on waggle.flow_job (group_id, partition_id, record_offset) where group_id is not null;

create index if not exists flow_job_running on waggle.flow_job (partition_id, group_id, state, record_offset)
  where state in ('running', 'replayed');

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
    execute format('grant %s on waggle.deferred_job, waggle.dropped_range, waggle.idle_run, waggle.idle_period, '
                   'waggle.unique_job, waggle.flow, waggle.flow_job to %s',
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

-- The most connections that the broker opens to the server. It is null if the broker takes a share, or is of an earlier build.
alter table waggle.broker add column if not exists connections integer;

-- The group has had a job of a flow, so its rounds write history whatever its history_seconds. It changes only with the generation.
-- This is last, because its lock stops all rounds until the commit.
alter table waggle.consumer_group add column if not exists flows boolean not null default false;
