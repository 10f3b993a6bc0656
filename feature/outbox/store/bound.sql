-- The first sequence that a poll reads: $1, or that of an earlier row that has become due since $2.
least($1::bigint, (select min(sequence) from (
  select sequence from "rows" r where $1::bigint > 0 and unclaimed and scheduled_at > $2 and scheduled_at <= now()
  order by scheduled_at limit (select null::int)) matured))
