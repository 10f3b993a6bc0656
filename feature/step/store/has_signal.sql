-- HasSignal: whether app $2 of tenant $1 has a signal $3 that insert_signal.sql would keep, by the interval $4. Locks nothing.
select exists (select from waggle.signal g
               where g.tenant = $1 and g.app = $2 and g.name = $3 and (g.pending or g.stored_at > statement_timestamp() - $4::interval) is true)
