-- Writers: the transactions that may have uncommitted rows in table $1. An insert takes this lock before it draws a sequence number.
select virtualtransaction from pg_locks
where relation = to_regclass($1) and mode = 'RowExclusiveLock' and database = (select oid from pg_database where datname = current_database())
