- name: a new connection does not check the sequences
  file: pg/conn_setup.go
  old: if err == nil || mayNotWrite(err) {
  new: if err == nil || ctx != nil {
  package: node
  test: TestABrokerNoticesSequencesThatAreBehind
- name: a sequence that is far ahead is set back
  file: pg/internal/sequences/sql/advance.sql
  old: where nextval(name) <= id + {margin}
  new: where nextval(name) > 0
  package: pg/internal/sequences
  test: TestAdvancePassesIDsWhoseRowsAreGone
- name: two brokers advance a sequence at once
  file: pg/internal/sequences/sql/lock.sql
  old: pg_advisory_xact_lock(
  new: pg_try_advisory_xact_lock(
  package: pg/internal/sequences
  test: TestAdvanceWaitsForAnotherBroker
- name: a deletion takes the dead letters of a newer queue
  file: pg/sql/admin/delete_dead_letters.sql
  old: $5::bigint in (0, q.id)
  new: $5::bigint is not null
  package: broker
  test: TestWorkOnADeletedQueueSparesItsSuccessor
- name: a seek continues in a newer queue
  file: pg/groupadmin.go
  old: seek.QueueID = page.Queue
  new: _ = page.Queue
  package: broker
  test: TestWorkOnADeletedQueueSparesItsSuccessor
