-- Locks the state row, which waits for the transactions that insert or mark objects.
select location, delete_delay from waggle.object_state for update
