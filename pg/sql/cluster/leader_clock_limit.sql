-- Fenced, sent with the commit of a transaction that has a clock limit: fails if the clock is past $1, in Unix seconds.
-- Locks nothing.
select case when extract(epoch from clock_timestamp()) > $1::bigint then ('clock limit passed at ' || clock_timestamp())::int end
