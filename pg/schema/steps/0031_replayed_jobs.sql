-- scope: system
-- kind: additive
-- Where the copy of a replayed job is. Earlier builds neither read nor write this table.

create table if not exists waggle.replayed_job (
  queue_id   bigint not null,
  message_id uuid not null,
  primary key (queue_id, message_id)
);
