-- Export: up to $3 values of tenant $1 after the digest $2. Locks nothing.
select u.digest, u.owner, u.request, u.jobs from waggle.unique_job u where u.tenant = $1 and u.digest > $2 order by u.digest limit $3
