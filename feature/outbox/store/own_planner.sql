-- Makes the next statement of this transaction use the indexes that have its order, whatever the statistics say. They
-- cannot show that the pending rows are the ones that are not due. An unavoidable sort then looks costly enough for JIT.
select set_config('enable_sort', 'off', true), set_config('jit', 'off', true)
