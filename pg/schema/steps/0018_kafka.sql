-- scope: system
-- kind: additive
-- The state of the Kafka protocol: idempotent producers and consumer groups.

-- The batches of idempotent producers that begin in a segment, or null if there are none. See pg.ProducerBatch.
alter table waggle.segment add column if not exists producers bytea;

-- The advertised host and port of a broker's Kafka listener, or null if none is open.
alter table waggle.broker add column if not exists kafka text;
