-- For listing, replaying and deleting one group's dead letters without passing those of other groups.
create index concurrently if not exists dead_letter_group on waggle.dead_letter (queue_id, group_name, failed_at desc, id desc)
  include (partition_id)
