-- Tx.Metadata, under lock_group.sql: the metadata of each member for its preferred protocol.
select m.metadata[1] from waggle.kafka_member m where m.tenant = $1 and m.group_name = $2 and not m.pending
