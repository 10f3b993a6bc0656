-- Stalled: whether partition $1 exists, and group $2 has still archived it only below offset $3. Locks nothing.
select exists (
  select from waggle.archive a join waggle.partition p on p.id = a.partition_id
  where a.partition_id = $1 and a.group_name = $2 and a.next_offset = $3)
