-- Earlier builds cannot commit an open transaction. One statement, so that none begins between the check and the drop.
do $$
declare
  open_name text;
begin
  if to_regclass('waggle.kafka_transaction') is not null then
    lock table waggle.kafka_transaction;
    select name into open_name from waggle.kafka_transaction where state = 'Ongoing' limit 1;
  end if;
  if open_name is not null then
    raise exception 'the Kafka transaction % is open: stop transactional producers, and wait for its timeout', quote_literal(open_name);
  end if;

  drop table if exists waggle.kafka_transaction, waggle.kafka_transaction_partition, waggle.kafka_transaction_offset;
  drop table if exists waggle.timestamp_block;
  alter table waggle.segment drop column if exists max_timestamp;
end $$;
