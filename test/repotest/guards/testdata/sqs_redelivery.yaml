- name: a dead letter from 0.4.0 keeps its deduplication ID
  file: internal/frontend/sqs/action/message_out.go
  old: "if stored.DeadLetterSource != \"\" {"
  new: "if false {"
  package: internal/frontend/sqs/action
  test: TestADeadLetterCanBeSentBack

- name: a moved message swallows a send to its new queue
  file: broker/sqs_move.go
  old: "transactionID = m.ID.String()"
  new: ""
  package: internal/frontend/sqs/action
  test: TestADeadLetterCanBeSentBack

- name: a cached window outlives a purge
  file: broker/part.go
  old: "max(oldest, g.dedupSince)"
  new: "oldest"
  package: internal/frontend/sqs/action
  test: TestAPurgeEndsDeduplication

- name: a conflict with a purged message drops a send
  file: broker/bundle.go
  old: "max(p.oldest(p.partition.lane), p.groups[0].dedupSince)"
  new: "p.oldest(p.partition.lane)"
  package: internal/frontend/sqs/action
  test: TestAPurgeEndsDeduplication

- name: other brokers do not notice a purge
  file: pg/sql/sqs/forget_sqs_sends.sql
  old: "version = version + 1"
  new: "version = version"
  package: internal/frontend/sqs/action
  test: TestAPurgeEndsDeduplication

- name: a seek into the future suspends deduplication
  file: pg/sql/sqs/forget_sqs_sends.sql
  old: "least($2::timestamptz,"
  new: "coalesce($2::timestamptz,"
  package: internal/frontend/sqs/action
  test: TestAPurgeEndsDeduplication

- name: a digest outlives a purge
  file: pg/sql/sqs/claim_sqs_digests.sql
  old: "::bigint * 1000"
  new: "::bigint * 2000"
  package: internal/frontend/sqs/action
  test: TestAPurgeEndsDeduplicationAcrossGroupsAndInBatches

- name: a purge reaches other queues
  file: pg/sql/sqs/forget_sqs_sends.sql
  old: "where id = $1"
  new: "where $1::bigint is not null"
  package: internal/frontend/sqs/action
  test: TestDeduplicationOutlastsEverythingButAPurge

- name: a seek back revives purged IDs
  file: pg/sql/sqs/forget_sqs_sends.sql
  old: "greatest("
  new: "least("
  package: internal/frontend/sqs/action
  test: TestDeduplicationOutlastsEverythingButAPurge

- name: a seek of another group ends deduplication
  file: broker/sqs_admin.go
  old: "seek.Group != SQSGroup || "
  new: ""
  package: internal/frontend/sqs/action
  test: TestDeduplicationOutlastsEverythingButAPurge

- name: a seek of one partition ends deduplication in all
  file: broker/sqs_admin.go
  old: "seek.Partition != nil || "
  new: ""
  package: internal/frontend/sqs/action
  test: TestEmptyingOnePartitionKeepsDeduplication

- name: a cached attribute refuses a batch
  file: internal/frontend/sqs/action/send.go
  old: "if err != nil && !q.fresh {"
  new: "if false {"
  package: internal/frontend/sqs/action
  test: TestAnIncompleteFIFOEntryRefusesItsBatch

- name: an expired handle exceeds maxInFlight
  file: broker/internal/delivery/receipt.go
  old: " && r.atLimit():"
  new: " && false:"
  package: internal/frontend/sqs/action
  test: TestAnExpiredHandleCannotExceedMaxInFlight

- name: a message in flight is received with the start of its group
  file: broker/internal/delivery/claim.go
  old: "m == nil || m.leased || "
  new: "m == nil || "
  package: broker/internal/delivery
  test: TestASplitKeyIsDeliveredUpToItsFirstLease
