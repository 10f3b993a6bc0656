-- Behind: the statement that moves sequence $1 past the values of a column, or nothing if it is past them or may not be read. The
-- sequence is read after the snapshot of the table was taken. Locks nothing.
-- scans application_outbox: no index of an application's table has to cover all values
select coalesce(case when has_sequence_privilege($1::text, 'select, usage') then
  case when highest > coalesce(pg_sequence_last_value($1::text::regclass), 0) then
    format('select setval(%1$L, %2$s) where nextval(%1$L) < %2$s;', $1::text, highest) end end, '')
from (select max({column})::bigint as highest from {table} where {condition}) h
