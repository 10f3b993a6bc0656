-- scope: system
-- kind: additive
-- The histories of the database. A failover, a restore or a crash can remove records that Kafka consumers have read, so the first
-- broker that connects afterwards adds a row and evicts all group members in one transaction; see pg/internal/kafkaepoch.

-- epoch is the seconds since 2026 began, or the previous epoch plus one if that is more. started_at is the server's time before the
-- first append of the epoch. server is a kafkaepoch.Server; that of the last row follows clean restarts. Rows are never deleted.
create table if not exists waggle.kafka_epoch (
  epoch      integer primary key,
  started_at timestamptz not null,
  server     jsonb not null
);
