-- For the poll of timers: finds those that were already due when they were written, and so may lie below its lower bound.
create index concurrently if not exists timer_backdated on waggle.timer (updated_at) where due_at < updated_at
