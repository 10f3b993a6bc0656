-- One statement, so that nothing changes between the checks and the drops.
do $$
begin
  -- API keys.
  if to_regclass('waggle.api_key') is not null then
    lock table waggle.api_key_version, waggle.api_key;
    if exists (select from waggle.api_key) then
      raise exception 'API keys exist, and earlier builds cannot check them: move their clients to JWTs, and revoke the keys';
    end if;
  end if;
  drop table if exists waggle.api_key_version, waggle.api_key;

  -- Audit trail.
  perform 2;

  -- Sizes of queues.
  perform 3;

  -- Activity of groups.
  perform 4;
end $$;
