-- Writers: the transactions that may have uncommitted rows in table $1. An insert takes this lock before it draws a sequence number.
-- An insert into a partition does not lock its parent.
with recursive tree (relation) as (
  select to_regclass($1)::oid
  union all
  select inhrelid from pg_inherits, tree where inhparent = tree.relation)
select virtualtransaction from pg_locks
where relation = any(array(select relation from tree)) and mode = 'RowExclusiveLock'
  and database = (select oid from pg_database where datname = current_database())
