- name: a cold body counts as removed
  file: broker/internal/delivery/reader.go
  old: "if s.reference != nil {"
  new: "if false {"
  package: broker
  test: TestColdJobsStayUntouchedDuringAnOutage
- name: a claim returns a short batch before its downloads
  file: broker/internal/delivery/claim.go
  old: "if isPutOff {"
  new: "if isPutOff && false {"
  package: broker
  test: TestColdJobsFillABatchThatBeginsWithACachedOne
- name: a round waits for the store
  file: broker/internal/delivery/reader_tiered.go
  old: "references := [][]byte{s.reference}"
  new: "references := [][]byte{s.reference}; for download.IsPending(r.wait.Ask(references)) && r.wait.Await() {}"
  package: broker
  test: TestColdJobsDoNotDelayOthersWhileTheStoreHangs
- name: a later ack of a key overtakes an unreadable one
  file: broker/internal/delivery/reject.go
  old: "if isCold(results[i].Err) {"
  new: "if false {"
  package: broker
  test: TestColdJobsFailOnlyTheAcksThatNeedThem
- name: an ack's error names the store's host
  file: broker/message_acks.go
  old: "err = failure.Cause()"
  new: "err = failure"
  package: broker
  test: TestColdJobsFailOnlyTheAcksThatNeedThem
- name: a cold message is delivered beyond its limit
  file: broker/internal/delivery/claim.go
  old: "if c.awaitsLetter(m) {"
  new: "if false {"
  package: broker
  test: TestColdJobsAtTheDeliveryLimitWaitForTheirLetter
- name: an unreadable queue fails a discovery at once
  file: broker/message_dispatch.go
  old: "case isDeferred:"
  new: "case isDeferred && false:"
  package: broker
  test: TestColdJobsLetADiscoveryReachOtherQueues
- name: an unreadable queue looks empty
  file: broker/park.go
  old: "case c.deferredError() != nil:"
  new: "case false:"
  package: broker
  test: TestColdJobsStayUntouchedDuringAnOutage
- name: a transaction loses its bodies between attempts
  file: broker/internal/download/wait.go
  old: "if w.pool.gatherer != w {"
  new: "if true {"
  package: broker
  test: TestColdJobsAreDeadLetteredInTransactions
- name: an idle group keeps its bodies
  file: broker/internal/delivery/engine.go
  old: "e.config.Downloads.Trim(now)"
  new: ""
  package: broker
  test: TestColdJobsArriveInAFullBatch
- name: a body is dropped before its round
  file: broker/internal/download/pool.go
  old: "b.pins > 0 || "
  new: ""
  package: broker/internal/download
  test: TestBodiesAreBoundedAndStayUntilTheyAreUsed
- name: downloads ignore the memory limit
  file: broker/internal/download/pool.go
  old: "b.hold.Size() == 0 &&"
  new: "false &&"
  package: broker/internal/download
  test: TestBodiesAreBoundedAndStayUntilTheyAreUsed
- name: one attempt asks for any number of bytes
  file: broker/internal/download/wait.go
  old: "*asked > 0 &&"
  new: "false &&"
  package: broker/internal/download
  test: TestBodiesAreBoundedAndStayUntilTheyAreUsed
- name: a failed download is repeated without a pause
  file: broker/internal/download/pool.go
  old: "if b.isRetry {"
  new: "if false {"
  package: broker/internal/download
  test: TestOnlyALaterRequestRepeatsAFailedDownload
- name: a request waits for ever
  file: broker/internal/download/wait.go
  old: "time.Now().After(w.deadline)"
  new: "false"
  package: broker/internal/download
  test: TestAWaitForAHangingStoreIsBounded
