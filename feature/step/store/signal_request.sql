-- InsertSignal, after insert_signal.sql: the request that has stored the signal $3 of app $2 in tenant $1.
select g.request from waggle.signal g where g.tenant = $1 and g.app = $2 and g.name = $3
