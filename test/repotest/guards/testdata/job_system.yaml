- name: a cancelled job is retried
  file: broker/internal/delivery/reject.go
  old: "case m.cancelled:"
  new: "case false:"
  package: test/jobtest
  test: TestABrokerThatMissedFinalizeHonoursCancellations
- name: a downgrade drops the cancellation of a leased job
  file: pg/schema/steps/down/0023_job_control.sql
  old: and m.cancelled)
  new: and false)
  package: pg/schema
  test: TestDownKeepsJobControlThatArrivesAfterItsCheck
- name: a downgrade drops the cancellation of an unread job
  file: pg/schema/steps/down/0023_job_control.sql
  old: m.record_offset > greatest(
  new: m.record_offset > 1 + greatest(
  package: pg/schema
  test: TestDownKeepsJobControlThatArrivesAfterItsCheck
