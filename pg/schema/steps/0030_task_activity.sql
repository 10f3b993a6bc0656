-- scope: system
-- kind: additive
-- The workers and figures of tasks. Earlier builds neither read nor write these tables.

-- When a worker last stated the task's limit or confirmed the row, to within a day. It is null if only a pause or the leader has
-- made the row.
alter table waggle.task add column if not exists registered_at timestamptz;

-- A worker that has registered. name and client are those of its pops in waggle.group_worker. The row outlasts the worker by some
-- minutes, during which its tasks are not orphaned.
create table if not exists waggle.task_worker (
  queue_id bigint not null,
  seen_at  timestamptz not null,
  stopped  boolean not null,
  worker   text collate "C" not null,
  name     text not null,
  client   text not null,
  tasks    text[] not null,
  primary key (queue_id, worker)
) with (fillfactor = 50);

-- What ended during the minutes from bucket on. durations is a histogram, whose bounds are in package tally.
create table if not exists waggle.task_metric (
  queue_id        bigint not null,
  bucket          timestamptz not null,
  completed       bigint not null,
  failed          bigint not null,
  failed_attempts bigint not null,
  minutes         integer not null,
  task            text collate "C" not null,
  durations       bigint[] not null,
  primary key (queue_id, minutes, bucket, task)
) with (fillfactor = 80);

create index if not exists task_metric_age on waggle.task_metric (minutes, bucket);
