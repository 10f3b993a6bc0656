-- WasReplaced: whether the topics $3 and the expression $4 have been marked as replaced since $5, under queue $1 and the name $2.
-- Locks nothing.
select exists (
  select from waggle.group_worker m
  where m.queue_id = $1 and m.group_name = $2 and m.digest = hashtextextended(row($3::text, $4::text)::text, 0)
    and m.expires_at > now() and m.since >= $5)
