-- ForgetChild: deletes the request to cancel the flow $2 of tenant $1.
delete from waggle.child_cancellation where tenant = $1 and id = $2
