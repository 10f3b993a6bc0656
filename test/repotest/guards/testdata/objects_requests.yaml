# The memory of tiered bodies, and requests that combine them with other work.

- name: kept bodies are outside the memory limit
  file: broker/internal/download/pool.go
  old: "memory = objects.Kept()"
  new: "memory = budget.New(objects.Kept().Size())"
  package: broker/internal/download
  test: TestKeptBodiesCountTowardTheMemoryOfTheReader

- name: a large body evicts itself
  file: broker/internal/download/pool.go
  old: "return min(b.size, p.memory.Size())"
  new: "return b.size"
  package: broker/internal/download
  test: TestABodyLargerThanTheMemoryOutlivesItsRequest

- name: a cancelled wait for memory counts as a failure
  file: internal/storage/objectread/reader.go
  old: "cmp.Or(ctx.Err(), errBusy)"
  new: "cmp.Or(errBusy)"
  package: internal/storage/objectread
  test: TestLeavingAWaitForMemoryIsNoFailureOfTheStore

- name: completions wait for the download of a leased message
  file: broker/message_acks.go
  old: "len(ofGroup) < len(sets) &&"
  new: "len(byGroup) > 1 &&"
  package: broker
  test: TestCompletionsDoNotWaitForADownloadOfTheSameRequest

- name: completions wait for the download of an ack without a lease
  file: broker/ack.go
  old: "s.queue.options.EverTiered() && s.source == nil"
  new: "false"
  package: broker
  test: TestCompletionsDoNotWaitForADownloadOfTheSameRequest

- name: consumed messages are reported as untouched
  file: broker/stall.go
  old: "return errAnswerLost"
  new: "return stops[0].failure"
  package: broker
  test: TestABodyThatMovesAfterAnAutoAckClaimIsReadOrReportedLost

- name: why checks the objects of another tenant
  file: pg/sql/admin/delivery_queue.sql
  old: "where q.tenant = $1 and"
  new: "where (q.tenant = $1 or true) and"
  package: broker
  test: TestAnotherTenantNeitherSeesNorSkipsADamagedObject

- name: a seek skips the offsets of another tenant
  file: broker/groupadmin.go
  old: "Queue: pg.QueueName{Tenant: req.Tenant, Name: req.Queue}, Group: req.Group, Partition"
  new: "Queue: pg.QueueName{Tenant: DefaultTenant, Name: req.Queue}, Group: req.Group, Partition"
  package: broker
  test: TestAnotherTenantNeitherSeesNorSkipsADamagedObject

- name: a body that is not due fails a pop
  file: broker/internal/delivery/claim_tiered.go
  old: "wait <= 0"
  new: "true"
  package: broker
  test: TestADelayedBodyIsNotNeededBeforeItIsDue
