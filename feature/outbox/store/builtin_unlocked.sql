select sequence from waggle.outbox where sequence = any($1) for update skip locked
