-- EmptyQueue: the next $3 partitions of queue $1 from name $2 on that retain a message older than $4 s, or, unless they are
-- among $5, one from the future: the clock was set back. Locks nothing.
select p.id, p.name, q.version, oldest.created_at > statement_timestamp()
from waggle.queue q
join waggle.partition p on p.queue_id = q.id
left join lateral (select l.live_offset from waggle.log_start l where l.partition_id = p.id limit 1) l on true
cross join lateral (
  select s.created_at from waggle.segment s
  where s.partition_id = p.id and s.base_offset + s.count > coalesce(l.live_offset, 0)
    and s.base_offset >= coalesce((select max(b.base_offset) from waggle.segment b
                                   where b.partition_id = p.id and b.base_offset <= l.live_offset), 0)
  order by s.base_offset limit 1
) oldest
where q.id = $1 and p.name >= $2
  and (oldest.created_at < statement_timestamp() - make_interval(secs => $4)
       or oldest.created_at > clock_timestamp() and p.id <> all (coalesce($5::bigint[], '{}')))
order by p.name limit $3
