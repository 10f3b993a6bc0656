-- MostFlows: each flow that has not ended takes more than 40 bytes of this index. Locks nothing.
select pg_relation_size('waggle.flow_unfinished') / 40
