-- For filtering the audit trail by subject. A whole value could exceed the size limit of an index entry.
create index concurrently if not exists audit_entry_subject on waggle.audit_entry (tenant, left(subject, 200), recorded_at, id)
