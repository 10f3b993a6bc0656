- name: a refused plan keeps its size
  file: internal/feature/connector/archive/upload.go
  old: "p.Plan.Name == \"\" && refusalOf(err) != nil"
  new: "false"
  package: internal/feature/connector/archive
  test: TestLoweringObjectBytesEndsARefusalForSize

- name: a plan that may be stored is dropped
  file: internal/feature/connector/archive/upload.go
  old: "p.Plan.Name == \"\" && refusalOf(err) != nil"
  new: "refusalOf(err) != nil"
  package: internal/feature/connector/archive
  test: TestAnObjectThatMayExistIsCutWithoutRepeats

- name: a late upload undoes a cut
  file: internal/feature/connector/archive/upload.go
  old: "content.IfAbsent = !content.KeepExisting"
  new: "content.IfAbsent = false"
  package: internal/feature/connector/archive
  test: TestAnObjectThatMayExistIsCutWithoutRepeats

- name: an existing object counts as complete
  file: internal/feature/connector/archive/upload.go
  old: "err = a.put(ctx, lease, p, o, content)\n\t}"
  new: "err = nil\n\t}"
  package: internal/feature/connector/archive
  test: TestARestoreThatForgetsACutLosesNothing

- name: a cut does not wait for uploads in flight
  file: internal/feature/connector/archive/write.go
  old: "delay = a.Destination.Timeout()"
  new: "delay = 0"
  package: internal/feature/connector/archive
  test: TestACutOutlastsAnUploadInFlightAndAnOutdatedScan

- name: a hold misses an upload without a condition
  file: internal/feature/connector/archive/upload.go
  old: "!conditional || "
  new: "!conditional && "
  package: internal/feature/connector/archive
  test: TestAnUploadThatCouldUndoACutHoldsThePartitionUntilItsDeadline

- name: a hold misses a long upload
  file: internal/feature/connector/archive/upload.go
  old: " || timeout > a.Destination.Timeout()"
  new: ""
  package: internal/feature/connector/archive
  test: TestAnUploadThatCouldUndoACutHoldsThePartitionUntilItsDeadline

- name: a hold shortens the lease
  file: internal/feature/connector/archive/store/hold.sql
  old: "greatest(held_until /*stamp"
  new: "greatest(null::timestamptz /*stamp"
  package: internal/feature/connector/archive
  test: TestARenewalDoesNotShortenALease

- name: a hold is granted to a stale holder
  file: internal/feature/connector/archive/store/hold.sql
  old: "and holder = $3"
  new: "and $3::uuid is not null"
  package: internal/feature/connector/archive
  test: TestAStaleHolderDoesNotReplaceACutObject

- name: a transient failure drops the condition
  file: internal/feature/connector/s3/bucket.go
  old: " && !isTransient(response)"
  new: ""
  package: internal/feature/connector/s3
  test: TestOtherFailuresKeepTheCondition

- name: an outdated scan undoes a cut
  file: internal/feature/connector/archive/store/cut.sql
  old: "next_offset = $4, "
  new: ""
  package: internal/feature/connector/archive
  test: TestACutOutlastsAnUploadInFlightAndAnOutdatedScan

- name: a cut without messages leaves the whole object
  file: internal/feature/connector/archive/write.go
  old: " || p.IsCut()"
  new: ""
  package: internal/feature/connector/archive
  test: TestACutOutlastsAnUploadInFlightAndAnOutdatedScan

- name: a skipped cut leaves the whole object
  file: internal/feature/connector/archive/upload.go
  old: "p.Cursor >= o.end && p.IsCut()"
  new: "false"
  package: internal/feature/connector/archive
  test: TestSkippingTheMessageOfACutObjectRepeatsNothing

- name: a stale holder cuts
  file: internal/feature/connector/archive/store/cut.sql
  old: "and holder = $3"
  new: "and $3::uuid is not null"
  package: internal/feature/connector/archive
  test: TestAStaleHolderNeitherCutsNorDropsAPlan

- name: a stale holder drops a plan
  file: internal/feature/connector/archive/store/drop.sql
  old: "and holder = $3"
  new: "and $3::uuid is not null"
  package: internal/feature/connector/archive
  test: TestAStaleHolderNeitherCutsNorDropsAPlan

- name: a wider filter outgrows the memory
  file: internal/feature/connector/archive/object.go
  old: "max(2*p.Plan.Bytes, a.MaxBytes-workingBytes)"
  new: "math.MaxInt64"
  package: internal/feature/connector/archive
  test: TestAWiderFilterKeepsAnInterruptedObjectWithinMemory

- name: a claim trusts a lost start
  file: internal/feature/connector/archive/store/claim.sql
  old: "w.start >= $9::bigint"
  new: "$9::bigint is not null"
  package: internal/feature/connector/archive
  test: TestAScanOfALostHistoryClaimsNothing

- name: a claim trusts a lost end
  file: internal/feature/connector/archive/store/claim.sql
  old: "greatest(w.start, w.high) >= $10::bigint"
  new: "$10::bigint is not null"
  package: internal/feature/connector/archive
  test: TestAScanOfALostHistoryClaimsNothing

- name: a claim trusts a lost plan
  file: internal/feature/connector/archive/store/claim.sql
  old: "r.partition_id is not null or"
  new: "true or"
  package: internal/feature/connector/archive
  test: TestAScanOfALostHistoryClaimsNothing

- name: a claim trusts a reused partition ID
  file: internal/feature/connector/archive/store/claim.sql
  old: "p.created_at = $8"
  new: "$8::timestamptz is not null"
  package: internal/feature/connector/archive
  test: TestAScanOfALostHistoryClaimsNothing

- name: a claim trusts a reused group ID
  file: internal/feature/connector/archive/store/claim.sql
  old: "g.name = $7"
  new: "$7::text is not null"
  package: internal/feature/connector/archive
  test: TestAScanOfALostHistoryClaimsNothing

- name: a server error counts as a refusal
  file: internal/feature/connector/s3/bucket.go
  old: "; isRefusal(response) {"
  new: "; true {"
  package: internal/feature/connector/s3
  test: TestOnlyADefiniteResponseIsARefusal

- name: a fetch trusts any position
  file: broker/internal/logread/position.go
  old: "entry.LastMillis == 0 || entry.LastMillis == stored"
  new: "true"
  package: broker
  test: TestFetchVerifiesAPosition

- name: a fetch trusts a clock that is behind
  file: broker/internal/logread/position.go
  old: "isBeyond || stored > entry.LastMillis"
  new: "true"
  package: broker
  test: TestFetchVerifiesAPosition

- name: removed records count as a divergence
  file: pg/sql/log/fetch_rewind.sql
  old: " and s.body is not null"
  new: ""
  package: broker
  test: TestFetchVerifiesAPosition

- name: tail trusts a log of the same length
  file: cli/tail.go
  old: "from == endOf(p)"
  new: "from.Offset > p.Last"
  package: cli
  test: TestNoReaderSkipsWhatIsPushedAfterAFailover

- name: copy forgets the time of its position
  file: cli/internal/queuecopy/checkpoint.go
  old: "return c.Last"
  new: "return client.Position{Offset: c.Last.Offset}"
  package: cli
  test: TestNoReaderSkipsWhatIsPushedAfterAFailover

- name: a receipt of a lost message settles its successor
  file: broker/internal/delivery/receipt.go
  old: "&& change.predates(m)"
  new: "&& false"
  package: broker/internal/delivery
  test: TestAReceiptOfALostMessageDoesNotSettleItsSuccessor
