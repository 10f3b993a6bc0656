-- Record, Block, Cancel: locks the flows $1 in order, and returns whether each is cancelled.
select f.cancelled
from (select distinct ref from unnest($1::uuid[]) as i (ref) order by ref) i
cross join lateral (select f.cancelled from waggle.flow f where f.ref = i.ref limit 1 for no key update) f
