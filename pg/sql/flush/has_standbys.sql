-- SettleIn: whether commits wait for synchronous standbys. Locks nothing.
select current_setting('synchronous_standby_names') <> ''
