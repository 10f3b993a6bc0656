-- One statement, so that nothing changes between the check and the drops.
do $$
begin
  if to_regclass('waggle.object') is not null then
    lock table waggle.object;
    if exists (select from waggle.segment where object_id is not null) then
      raise exception 'messages are in the object store: set storage=database on their queues, and wait until `waggle objects status` shows that they are back';
    end if;
  end if;

  delete from waggle.job where name in ('tier', 'objects');
  drop table if exists waggle.object, waggle.object_state, waggle.object_beacon, waggle.tier_partition;
  alter table waggle.broker drop column if exists object_store;
  alter table waggle.segment drop column if exists object_id, drop column if exists stored_bytes;
end
$$;
