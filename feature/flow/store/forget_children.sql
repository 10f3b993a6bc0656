-- ForgetChildren: deletes the requests to cancel the flows $2 of the tenants $1. Skips those that another broker is deleting.
delete from waggle.child_cancellation
where ctid = any (array(
  select c.ctid from unnest($1::uuid[], $2::text[]) as i (tenant, id)
  cross join lateral (
    select c.ctid from waggle.child_cancellation c where c.tenant = i.tenant and c.id = i.id limit 1 for update skip locked
  ) c))
