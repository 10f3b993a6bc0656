-- Earlier builds cannot read the log of a compacted queue. One statement, so that no queue is configured between the check
-- and the drop.
do $$
declare
  used text;
begin
  lock table waggle.queue;
  select q.name into used from waggle.queue q where q.options @> '{"everCompacted": true}' limit 1;
  if used is not null then
    raise exception 'queue % has been compacted, and earlier releases cannot read it: delete it', quote_literal(used);
  end if;

  drop index if exists waggle.queue_compaction;
  drop table if exists waggle.compaction_state, waggle.compaction_index, waggle.compaction_partition, waggle.compaction_key,
    waggle.compaction_removal, waggle.compaction_empty;
end $$;
