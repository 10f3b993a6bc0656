-- One statement, so that nothing changes between the checks and the drops.
do $$
begin
  -- API keys.
  perform 1;

  -- Audit trail.
  perform 2;

  -- Sizes of queues.
  perform 3;

  -- Activity of groups.
  perform 4;
end $$;
