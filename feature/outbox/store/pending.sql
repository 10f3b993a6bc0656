-- Pending: due rows from sequence $1 on, or from the first row that has become due since $2, without the topics $3, keys $4 and
-- sequences $5. It stops after about 8 MiB, and omits a payload above 16 MiB.
-- "due" stands for due_by_sequence.sql or due_by_time.sql, and {format} for text or bytea. Locks nothing.
--
-- A large value is only a pointer until it is converted or measured. PostgreSQL evaluates the WITH query only as far as
-- it is read, and both readers stop at the row that fills the batch, so the values of later rows are never fetched.
-- The sum is a float8, because a sum of bigints is a slow numeric.
with waggle_sized as materialized (
  select *, row_number() over upto as position,
    sum(coalesce(octet_length(payload::{format}), 0)::float8 + coalesce(octet_length(headers::text), 0)
      + octet_length(topic) + octet_length(key)) over upto as bytes
  from (
    select sequence, id, topic, key, payload, headers, schema_version, claimed, version from "due" d
    where topic <> all($3::text[]) and key <> all($4::text[]) and sequence <> all($5::bigint[])
    order by sequence limit 2000) page
  window upto as (order by sequence rows unbounded preceding))
select sequence, id, topic, key,
  case when payload is null then 'null'
    when bytes <= 16777216 or octet_length(payload::{format}) <= 16777216 then payload::{format} end,
  coalesce(left(headers::text, 200000), ''), schema_version, claimed, version, now(), bytes >= 8388608
from waggle_sized
limit (select position from waggle_sized where bytes >= 8388608 limit 1)
