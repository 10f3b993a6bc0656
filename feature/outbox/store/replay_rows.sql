-- The rows that a replay selects. "ids" is $1 as an array of the ID column's type, $2 a regular expression for the
-- topic, $3 and $4 bound the creation time, and $5 is the replay's ID, which its rows have in their headers.
select "id"::text as id, "sequence"::bigint as sequence from "outbox"
where "state" = 'sent' and "sequence" is not null
  and ($1::text[] is null or "id" = any("ids"))
  and ($2::text = '' or "topic"::text collate "C" ~ $2)
  and ($3::timestamptz is null or "created_at" >= $3)
  and ($4::timestamptz is null or "created_at" < $4)
  and ($5::text = '' or strpos(coalesce("headers"::text, ''), $5) = 0)
