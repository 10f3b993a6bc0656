-- One statement, so that nothing changes between the checks and the drops.
do $$
begin
  alter table if exists waggle.replay drop column if exists replayed_at;

  -- API keys.
  if to_regclass('waggle.api_key') is not null then
    lock table waggle.api_key_version, waggle.api_key;
    if exists (select from waggle.api_key) then
      raise exception 'API keys exist, and earlier builds cannot check them: move their clients to JWTs, and revoke the keys';
    end if;
  end if;
  drop table if exists waggle.api_key_version, waggle.api_key;

  -- Audit trail. A table with rows is kept, so that a rollback erases no evidence.
  if to_regclass('waggle.audit_entry') is not null then
    lock table waggle.audit_entry;
    if not exists (select from waggle.audit_entry) then
      drop table waggle.audit_entry;
    end if;
  end if;

  -- Sizes of queues.
  lock table waggle.queue in share mode;
  if exists (select from waggle.queue where options ? 'maxBytes') then
    raise exception 'queue % has a size limit that earlier releases ignore: run `waggle queue configure QUEUE maxBytes=0`',
      (select quote_literal(min(name)) from waggle.queue where options ? 'maxBytes');
  end if;

  -- Activity of groups.
  drop table if exists waggle.group_metric, waggle.group_worker;
end $$;
