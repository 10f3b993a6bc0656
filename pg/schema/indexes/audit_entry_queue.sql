-- For filtering the audit trail by queue. A whole value could exceed the size limit of an index entry.
create index concurrently if not exists audit_entry_queue on waggle.audit_entry (tenant, left(queue, 200), recorded_at, id)
