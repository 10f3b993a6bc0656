-- MarkAwaited, after insert_flow.sql: records that a job waits for flow $1.
update waggle.flow set awaited = true where ref = any (array[$1::uuid])
