-- MostSignals: each signal takes more than 30 bytes of this index. Locks nothing.
select pg_relation_size('waggle.signal_pkey') / 30
