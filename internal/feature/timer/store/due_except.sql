-- A condition of due.sql: leaves out the queues with the tenants $3 and names $4.
and (tenant, queue) not in (select * from unnest($3::uuid[], $4::text[]))
