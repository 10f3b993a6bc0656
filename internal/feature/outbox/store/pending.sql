-- Pending: due rows from sequence $1 on, or from the first row that has become due since $2, without the topics $3, keys $4 and
-- sequences $5. It stops after about 8 MiB, and omits a payload above 16 MiB.
-- "rows" stands for builtin_rows.sql or own_rows.sql. Locks nothing.
select sequence, id, topic, key, case when size <= 16777216 then payload end, headers, schema_version, claimed, version, now()
from (
  select *, octet_length(payload) as size, sum(octet_length(payload) + octet_length(headers)) over earlier as before
  from (
    select sequence, id, topic, key, payload, left(headers, 200000) as headers, schema_version, claimed, version from "rows" r
    where pending and coalesce(scheduled_at <= now(), true) and topic <> all($3::text[])
      and key <> all($4::text[]) and sequence <> all($5::bigint[])
      and sequence >= least($1::bigint, (select min(sequence + 0) from "rows" r where $1::bigint > 0 and unclaimed and scheduled_at > $2 and scheduled_at <= now()))
    order by sequence limit 2000) page
  window earlier as (order by sequence rows between unbounded preceding and 1 preceding)) sized
where coalesce(before, 0) < 8388608
order by sequence
