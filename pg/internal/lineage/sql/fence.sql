-- Mark.Fence, before the first statement of every transaction. Fails in a cast that cannot succeed unless the mark is
-- the given one. Locks the table against a drop.
select case
  when (select s.tableoid = ':table'::oid and s.xmin = ':writer'::xid
        from waggle.schema_step s where s.scope = 'system' and s.version = 1)
   and pg_postmaster_start_time() = timestamptz 'epoch' + interval '1 microsecond' * :started
   and (not :pooled or (select d.datname from pg_database d where d.oid = ':database'::oid) = current_database())
  then 0
  else ('WG0407 mark ' || pg_backend_pid())::int
end
