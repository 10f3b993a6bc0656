-- FinishReturn: locks queue $1 unless it is tiered, which waits for the transactions that write its references.
select from waggle.queue q
where q.id = $1::bigint and q.options ? 'everTiered' and (q.options ->> 'storage' in ('tiered', 'direct')) is not true
for no key update
