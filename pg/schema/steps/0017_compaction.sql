-- scope: system
-- kind: additive
-- The key index of compacted queues, and the work that the compaction job has left. Only that job writes these tables.

create index if not exists queue_compaction on waggle.queue (id) where options @> '{"compaction": true}';

-- One row, which every transaction of the job locks. Each segment of an indexed queue that was created before
-- discovered_until is below the head in its compaction_partition row, once the index is listed.
create table if not exists waggle.compaction_state (
  id               boolean primary key default true check (id),
  discovered_until timestamptz
);

insert into waggle.compaction_state (id) values (true) on conflict (id) do nothing;

-- The key index of one queue. queue_id is null once the index is retired and its rows are being deleted.
-- Keys are hashed with the salt and, unless key_id is empty, with that encryption key.
-- listed_name is the last partition that the first walk over the queue has visited, and listed says that the walk is done.
-- The sweep deletes rows that retention has outdated: sweep_credit is how many rows it may look at before sweep_at.
create table if not exists waggle.compaction_index (
  id                 bigint generated always as identity primary key,
  queue_id           bigint unique,
  salt               bytea not null,
  key_id             text not null,
  listed             boolean not null default false,
  listed_name        text collate "C",
  sweep_hash         uuid not null default '00000000-0000-0000-0000-000000000000',
  sweep_hash_in      bigint not null default 0,
  sweep_partition_id bigint not null default 0,
  sweep_credit       bigint not null default 0,
  sweep_at           timestamptz not null default clock_timestamp()
);

-- Offsets below indexed are in the key index. head is the end of the log when the job last looked.
create table if not exists waggle.compaction_partition (
  index_id     bigint not null,
  partition_id bigint not null,
  indexed      bigint not null default 0,
  head         bigint not null,
  visited_at   timestamptz not null default clock_timestamp(),
  primary key (index_id, partition_id)
) with (autovacuum_vacuum_scale_factor = 0.05, autovacuum_vacuum_cost_delay = 0, vacuum_truncate = off);

create index if not exists compaction_partition_behind on waggle.compaction_partition (index_id, visited_at)
  where indexed < head;

-- The latest indexed record of each key in each partition. hash holds 128 bits of an HMAC of the key.
-- For a tombstone, cleared_at is when the older values of its key were found to be gone, and expired says that the
-- tombstone itself was handed over for removal. Its row then stays while it hides a value in another partition.
create table if not exists waggle.compaction_key (
  index_id     bigint not null,
  hash         uuid not null,
  partition_id bigint not null,
  base_offset  bigint not null,
  created_at   timestamptz not null,
  position     integer not null,
  tombstone    boolean not null,
  expired      boolean not null default false,
  cleared_at   timestamptz,
  primary key (index_id, hash, partition_id)
) with (autovacuum_vacuum_scale_factor = 0.05, autovacuum_vacuum_cost_delay = 0, vacuum_truncate = off);

-- The condition is always true. It keeps the planner from using this index to look up one partition's row, which would read
-- the key's rows of all partitions.
create index if not exists compaction_key_latest on waggle.compaction_key (index_id, hash, created_at, partition_id)
  where position >= 0;

create index if not exists compaction_key_uncleared on waggle.compaction_key (index_id, created_at)
  where tombstone and cleared_at is null;

create index if not exists compaction_key_cleared on waggle.compaction_key (index_id, cleared_at)
  where cleared_at is not null and not expired;

-- The positions in a segment that wait for removal. since is the creation time of the earliest record that superseded one.
create table if not exists waggle.compaction_removal (
  index_id     bigint not null,
  partition_id bigint not null,
  base_offset  bigint not null,
  since        timestamptz not null,
  positions    int4multirange not null,
  primary key (index_id, partition_id, base_offset)
) with (autovacuum_vacuum_scale_factor = 0.05, autovacuum_vacuum_cost_delay = 0, vacuum_truncate = off);

create index if not exists compaction_removal_since on waggle.compaction_removal (index_id, since);

-- Segments without survivors that still have their transaction ID hashes.
create table if not exists waggle.compaction_empty (
  index_id     bigint not null,
  due_at       timestamptz not null,
  partition_id bigint not null,
  base_offset  bigint not null,
  primary key (index_id, due_at, partition_id, base_offset)
) with (autovacuum_vacuum_scale_factor = 0.05, autovacuum_vacuum_cost_delay = 0, vacuum_truncate = off);
