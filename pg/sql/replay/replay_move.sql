-- ReplayForGroups, under replay_lock_cursors.sql: turns the dead letters $1, whose key hashes are $2, into replays in that order, and
-- counts them. A message that is being replayed already gets no second replay. Schema step 16 describes due_at.
with taken as (
  delete from waggle.dead_letter d
  using unnest($1::bigint[], $2::bigint[]) with ordinality as i (id, key_hash, ord)
  cross join lateral (select n.ctid from waggle.dead_letter n where n.id between i.id and i.id order by n.id limit 1) n
  where d.ctid = n.ctid
  returning d.*, i.key_hash, i.ord
), inserted as (
  insert into waggle.replay (queue_id, partition_id, group_name, record_offset, message_id, transaction_id, producer_sub, payload,
                             sealed, pushed_at, error, retry_count, key_hash, due_at)
  select t.queue_id, t.partition_id, t.group_name, t.record_offset, t.message_id, t.transaction_id, t.producer_sub, t.payload,
         t.sealed, t.pushed_at, t.error, t.retry_count, t.key_hash,
         case when g.id < 0
                or t.ord = min(t.ord) over (partition by t.partition_id, t.group_name)
                   and (select true from waggle.replay r where r.partition_id = any (array[t.partition_id]) and r.group_name = t.group_name
                        order by r.partition_id desc, r.id desc limit 1) is null
              then statement_timestamp() end
  from taken t
  join waggle.consumer_group g on g.queue_id = t.queue_id and g.name = t.group_name
  order by t.ord
  on conflict (partition_id, group_name, record_offset) do nothing
), notice as (
  insert into waggle.setting (name, value)
  select format('change:%20s:%s', pg_current_xact_id(), queue_id), 'null'
  from (select distinct queue_id from taken) t on conflict do nothing
)
select count(*) from taken
