-- scope: system
-- kind: additive
-- The workers and figures of tasks. Earlier builds neither read nor write these tables.

create table if not exists waggle.task_worker (
  queue_id bigint not null,
  worker   text collate "C" not null,
  tasks    text[] not null,
  seen_at  timestamptz not null,
  primary key (queue_id, worker)
);
