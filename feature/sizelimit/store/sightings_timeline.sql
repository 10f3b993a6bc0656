-- ReadTimeline: the clock, the next transaction ID, and the times and writers of the last $1 segments of ten minutes. Retention has
-- rewritten those without a body. Locks nothing.
select now(), pg_snapshot_xmax(pg_current_snapshot())::text::bigint & 4294967295,
       array_agg(s.created_at order by s.created_at desc, s.writer), array_agg(s.writer order by s.created_at desc, s.writer)
from (
  select s.created_at, s.xmin::text::bigint as writer, s.body is not null as retained from waggle.segment s
  where s.created_at between now() - interval '10 minutes' and now() order by s.created_at desc limit $1::int
) s
where s.retained
