-- Find: the value with digest $2 of tenant $1, and whether its newest job is a timer that is not due. Locks nothing.
select u.owner, u.request, u.jobs,
       (select t.message_id = u.message_id and t.deliver_at > clock_timestamp() from waggle.timer t
        where t.tenant = $1 and t.queue = u.jobs -> 0 ->> 'queue' and t.timer_key = u.jobs -> 0 ->> 'timer_key') is true
from waggle.unique_job u
where u.tenant = $1 and u.digest = $2
