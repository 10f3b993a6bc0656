-- Skip: draws $1 values from each sequence whose IDs clients hold, if this role may. A sequence beyond $2 is left alone.
select count(nextval(s.name))
from (select pg_get_serial_sequence(t.name, 'id')::regclass as name
      from unnest(array['waggle.queue', 'waggle.partition', 'waggle.dead_letter']) t (name)
      offset 0) s
cross join lateral (
  select generate_series(1, $1::int)
  where case when has_sequence_privilege(s.name, 'usage') then coalesce(pg_sequence_last_value(s.name), 0) < $2::bigint end
) draws
