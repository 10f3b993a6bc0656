-- scope: system
-- kind: floor
-- Tiered storage. Earlier builds would count a reference as a body, and would keep object_id when they remove one.

-- Both are set exactly while body is a reference. stored_bytes is the length of the body that it names.
alter table waggle.segment add column if not exists object_id bigint, add column if not exists stored_bytes integer;

-- The bucket and prefix of the broker's --object-store.
alter table waggle.broker add column if not exists object_store text;

-- A row is inserted before its upload. name is relative to the prefix. delete_after marks an object as unused.
-- complete says that all its references have been written.
create table if not exists waggle.object (
  id           bigint generated always as identity primary key,
  queue_id     bigint not null,
  size         bigint not null,
  created_at   timestamptz not null default now(),
  marked_at    timestamptz,
  delete_after timestamptz,
  complete     boolean not null default false,
  name         text collate "C" not null unique
);

create index if not exists object_queue on waggle.object (queue_id, id);

create index if not exists object_delete_after on waggle.object (delete_after) where delete_after is not null;

-- One row. location is the bucket and prefix of the first use. The cluster adopted_by also owns the objects under the
-- cluster IDs in adopted. The last two columns are the current problems of the leader's jobs.
create table if not exists waggle.object_state (
  id               boolean primary key default true check (id),
  location         text not null default '',
  delete_delay     interval not null default make_interval(hours => 168),
  adopted          text[] not null default '{}',
  adopted_by       uuid,
  deletion_stopped text not null default '',
  move_error       text not null default ''
);

insert into waggle.object_state (id) values (true) on conflict (id) do nothing;

-- The beacons of this database. writer names the cluster and the server process, and inherited_at is when another writer
-- first saw the row.
create table if not exists waggle.object_beacon (
  name         text collate "C" primary key,
  writer       text not null,
  delete_delay interval not null,
  created_at   timestamptz not null default now(),
  inherited_at timestamptz
);

-- Tiering has passed the segments below next_offset. waiting_since is the time of the next one, or null if none is known.
-- Below skipped_to, bodies were left for retention to remove.
create table if not exists waggle.tier_partition (
  partition_id  bigint primary key,
  queue_id      bigint not null,
  next_offset   bigint not null default 0,
  skipped_to    bigint not null default 0,
  waiting_since timestamptz
);

create index if not exists tier_partition_waiting on waggle.tier_partition (queue_id, waiting_since);
