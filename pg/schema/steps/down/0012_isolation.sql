alter table waggle.cursor
  drop column if exists isolated_to,
  drop column if exists isolated_offset,
  drop column if exists isolated_generation,
  drop column if exists isolated_attempts;
