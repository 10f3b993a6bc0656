-- SinceEarlierLeft: the seconds, at most $2, since a broker with a Kafka listener that does not know migration $1 shut
-- down. A shutdown in the future is from before a step of the clock, and is ignored. Locks nothing.
select least(extract(epoch from clock_timestamp() - max(b.left_at))::float8, $2::float8)
from waggle.broker b
where b.system_knows < $1 and b.kafka <> '' and b.left_at <= clock_timestamp()
