-- refine, under lock.sql: epoch $1 continues on server $2.
update waggle.kafka_epoch set server = $2::jsonb where epoch = $1::int
