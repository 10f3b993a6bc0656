-- scope: system
-- kind: additive
-- Where the copy of a replayed job is. Earlier builds neither read nor write this table.

-- The group's dead letter of the message at record_offset of partition_id was appended to its queue again. The copy columns name the
-- latest copy, also after further replays. message_id, partition and transaction_hash name the message once the log has lost it.
-- From expires_at on, the leader may delete the row.
create table if not exists waggle.replayed_job (
  queue_id          bigint not null,
  partition_id      bigint not null,
  record_offset     bigint not null,
  copy_partition_id bigint not null,
  copy_offset       bigint not null,
  transaction_hash  bigint not null,
  expires_at        timestamptz not null,
  message_id        uuid not null,
  group_name        text collate "C" not null,
  partition         text collate "C" not null,
  primary key (partition_id, record_offset, group_name)
);

create index if not exists replayed_job_copy on waggle.replayed_job (copy_partition_id, copy_offset);

create index if not exists replayed_job_transaction on waggle.replayed_job (queue_id, transaction_hash);

create index if not exists replayed_job_expiry on waggle.replayed_job (expires_at);

-- Brokers write this table at once, so every role gets the privileges that it has on the cursors.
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
    execute format('grant %s on waggle.replayed_job to %s', held.privilege_type, held.grantee);
  end loop;
end $$;
