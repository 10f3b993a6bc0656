-- A condition of due.sql: leaves out the queues with the tenants $5 and names $6.
and (tenant, queue) not in (select * from unnest($5::uuid[], $6::text[]))
