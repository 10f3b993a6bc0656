-- scope: system
-- kind: floor
-- Routing, limits and pauses by task, for the group tasks of an app's queues. Earlier builds would deliver jobs beyond them.

-- task is empty for messages without one, and null until a round has read the members. task_value is empty, or has two hashes of
-- 8 bytes: the name of the argument that the task is limited by, and its value.
alter table waggle.open_message
  add column if not exists task text collate "C",
  add column if not exists task_value bytea;

-- A task that a worker has registered, or that is paused. concurrency and rate_per_second are 0 for no limit, and limit_by is empty
-- unless they apply to each value of an argument. orphaned says that any worker may receive its jobs. Brokers cache these columns,
-- so every change of one raises the generation of the queue's group tasks.
create table if not exists waggle.task (
  queue_id        bigint not null,
  name            text collate "C" not null,
  concurrency     integer not null default 0,
  rate_per_second double precision not null default 0,
  limit_by        text not null default '',
  paused          boolean not null default false,
  orphaned        boolean not null default false,
  primary key (queue_id, name)
);

-- The balances of rate limits after the change with this version, as of taken_at. A later row replaces the balances of an earlier
-- one. Inserted under the group's lock, never updated, and deleted by the leader after full_at, when all of them have refilled.
create table if not exists waggle.task_rate (
  group_id   bigint not null,
  generation bigint not null,
  version    bigint not null,
  taken_at   timestamptz not null,
  full_at    timestamptz not null,
  balances   bytea not null,
  primary key (group_id, generation, version)
) with (autovacuum_vacuum_scale_factor = 0.05, autovacuum_vacuum_threshold = 500, vacuum_truncate = off);

create index if not exists task_rate_full on waggle.task_rate (group_id, full_at);
