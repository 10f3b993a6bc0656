- name: a read by key ignores the request's tenant
  file: api/keys.go
  old: x.tenant, q.queue
  new: broker.DefaultTenant, q.queue
  package: api
  test: TestReadingByKey

- name: a read by key accepts a key of any length
  file: api/keys.go
  old: len(q.key) > maxKeyBytes
  new: 'false'
  package: api
  test: TestReadingByKey

- name: a response takes any number of warnings
  file: api/warning.go
  old: len(x.w.Header()[warningHeader]) == maxWarnings
  new: 'false'
  package: api
  test: TestWarningsOfUnknownNamesAreBounded

- name: a fetch stays before removed records at the end of the log
  file: broker/internal/logread/read.go
  old: log.Next = page.High
  new: _ = page.High
  package: broker
  test: TestFetchPassesRemovedRecords

- name: a partial stream ack counts removed records
  file: broker/stream.go
  old: max(named, handed+ack.Count)
  new: handed + ack.Count
  package: broker
  test: TestAPartialCycleAckCountsOnlyDeliveredMessages

- name: a copy's checkpoint outgrows one value
  file: cli/internal/queuecopy/checkpoint.go
  old: len(c.Runs) > runsPerPage
  new: len(c.Runs) > 100*runsPerPage
  package: cli/internal/queuecopy
  test: TestCopyOfACompactedQueue

- name: a page of messages counts removed records
  file: admin/messages.go
  old: i < len(removed) && removed[i]
  new: 'false'
  package: admin
  test: TestPagesOfACompactedQueueHoldOnlySurvivors
