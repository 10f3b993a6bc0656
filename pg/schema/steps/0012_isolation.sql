-- scope: system
-- kind: floor
-- State of the deliveryLimit option. Earlier builds ignore that option and cannot read record format 3. With the floor at this
-- step, a queue moves to format 3 on its first push with metadata.
alter table waggle.cursor
  add column if not exists isolated_to bigint,
  add column if not exists isolated_offset bigint,
  add column if not exists isolated_generation bigint,
  add column if not exists isolated_attempts integer;
