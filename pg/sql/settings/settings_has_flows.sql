-- refuseFlows: whether group $2 of queue $1 has a running job of a flow. Locks nothing.
select exists (
  select from waggle.partition p
  where p.queue_id = $1 and (
    select true from waggle.flow_job j where j.partition_id = p.id and j.group_id = $2 and j.state in ('running', 'replayed')
    order by j.state, j.record_offset limit 1))
