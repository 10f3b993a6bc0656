-- Poll: for each of the groups ($1, $2), in order, its token and whether a deadline may have passed. Locks nothing.
select coalesce(g.token, 0), coalesce(g.check_at <= clock_timestamp(), true)
from unnest($1::uuid[], $2::text[]) with ordinality as i (tenant, name, n)
left join lateral (select * from waggle.kafka_group g where g.tenant = i.tenant and g.name = i.name limit 1) g on true
order by i.n
