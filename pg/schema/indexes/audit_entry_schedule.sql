-- For the last manual run of a schedule.
create index concurrently if not exists audit_entry_schedule on waggle.audit_entry (tenant, target, recorded_at)
  where action in ('schedule.run', 'schedule.delete')
