-- Reset: locks those of the rows "ids" that are still sent and not part of replay $3, in sequence order. It waits for a
-- locked row, because skipping it would break the order. Headers above 64 KiB are returned as null.
-- $2 holds the sequences, because a partitioned table can repeat an ID. The addition keeps the plan on the ID index.
select "id"::text, "sequence"::bigint,
  case when coalesce(octet_length("headers"::text), 0) <= 65536 then coalesce("headers"::text, '') end
from "outbox" o
where "id" = any("ids") and "sequence"::bigint + 0 = any($2::bigint[])
  and "state" = 'sent' and strpos(coalesce("headers"::text, ''), $3) = 0
order by o."sequence"
for no key update
