- name: a handle of any length is parsed
  file: client/job_handle.go
  old: "maxHandleBytes {\n\t\treturn name,"
  new: "2*maxHandleBytes {\n\t\treturn name,"
  package: client
  test: TestDamagedHandlesAreRefused

- name: a job is sent although its handle is too long
  file: client/job_handle.go
  old: "maxHandleBytes {\n\t\treturn \"\","
  new: "2*maxHandleBytes {\n\t\treturn \"\","
  package: client
  test: TestAJobThatNoHandleCanNameIsNotSent

- name: a delayed job is named by its ID
  file: client/job_handle.go
  old: "!name.Spooled && !item.isDelayed()"
  new: "!name.Spooled"
  package: client
  test: TestAHandleHasTheIDOnlyIfThatFindsTheJob

- name: a spooled job is looked for too long
  file: client/job_wait.go
  old: ">= replayTimeout"
  new: ">= 2*replayTimeout"
  package: client
  test: TestASpooledJobIsLookedForUpToHalfAMinute

- name: a wait repeats short polls at once
  file: client/job_wait.go
  old: "progressPoll-time.Since(began)"
  new: "progressPoll/10-time.Since(began)"
  package: client
  test: TestAWaitThatFailsSaysWhy

- name: a wait hangs on an old broker
  file: client/job_status.go
  old: "== noSuchQueueText"
  new: "== noSuchQueueText+\".\""
  package: client
  test: TestAWaitThatFailsSaysWhy

- name: a cancelled job starts
  file: client/worker/call.go
  old: "c.hasAny(call.jobs) {\n\t\treturn false"
  new: "false {\n\t\treturn false"
  package: client/worker
  test: TestACancelledJobThatWaitsInTheWorkerNeverStarts

- name: a cancellation ends the other handlers of its lease
  file: client/worker/call.go
  old: "c.hasAny(call.jobs) {\n\t\t\tcall.cancel"
  new: "true {\n\t\t\tcall.cancel"
  package: client/worker
  test: TestACancelledHandlerKeepsItsLeaseUntilItReturns

- name: a key continues without its lease after Batch.Fail
  file: client/worker/call.go
  old: "returnedKeys[keyOf(m)] = true"
  new: "returnedKeys[keyOf(m)] = false"
  package: client/worker
  test: TestJobControl

- name: every progress value renews the lease
  file: client/worker/progress.go
  old: "Gap = 500 *"
  new: "Gap = 1 *"
  package: client/worker
  test: TestOnlyTheLatestProgressIsSentTwiceASecond

- name: a renewal has any number of progress values
  file: client/worker/progress.go
  old: "len(taken) == maxProgressPerRenewal"
  new: "false"
  package: client/worker
  test: TestRenewalsWithProgressAreBounded

- name: a renewal has any size
  file: client/worker/progress.go
  old: "size >= maxRenewalBytes"
  new: "size < 0"
  package: client/worker
  test: TestRenewalsWithProgressAreBounded

- name: refused progress costs the lease
  file: client/worker/progress.go
  old: "refused && len(progress) > 0"
  new: "refused && false"
  package: client/worker
  test: TestRefusedProgressDoesNotCostTheLease

- name: results make an ack request any size
  file: client/worker/message_acks.go
  old: "size += len(*result)"
  new: "size += 0"
  package: client/worker
  test: TestResultsCountTowardsTheSizeOfAnAckRequest

- name: an oversized result joins a shared request
  file: client/worker/report.go
  old: "len(encoded) > limit"
  new: "false"
  package: client/worker
  test: TestValuesThatABrokerWouldRefuseFailInTheHandler

- name: an embedded broker takes a result of any size
  file: internal/frontend/inprocess/job_reports.go
  old: "len(value) > limit"
  new: "false"
  package: client/worker
  test: TestJobControl

- name: an embedded broker takes any number of progress values
  file: internal/frontend/inprocess/job_reports.go
  old: "len(progress) > maxProgressReports"
  new: "false"
  package: client/worker
  test: TestJobControl

- name: a replayed job counts twice in its batch
  file: client/worker/batch.go
  old: "marker.IfAbsent()"
  new: "marker"
  package: client/worker
  test: TestJobControl

- name: a marker expires before its batch
  file: client/worker/batch.go
  old: "left.ExpiresAt.Sub("
  new: "left.UpdatedAt.Sub("
  package: client/worker
  test: TestJobControl

- name: a batch times out while its last job can commit
  file: client/worker/batch.go
  old: "time.Second+timeoutMargin"
  new: "time.Second"
  package: client/worker
  test: TestJobControl
