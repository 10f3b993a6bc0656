-- Keeper.advance, before any Kafka group is locked: one broker at a time decides. Readers and dumps are not blocked.
lock table waggle.kafka_epoch in exclusive mode
