-- For polls: finds the brokers of earlier releases without passing the old row versions that heartbeats leave.
create index concurrently if not exists broker_build on waggle.broker (system_knows)
