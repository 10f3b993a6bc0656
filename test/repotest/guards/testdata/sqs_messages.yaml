- name: a send recreates a deleted queue
  file: broker/part.go
  old: "return g.produced == nil && g.requires.version == 0"
  new: "return g.produced == nil"
  package: internal/frontend/sqs/action
  test: TestMessageActionsNeverCreateAQueue

- name: a claim ignores the queue's version
  file: broker/internal/delivery/request.go
  old: "claim.QueueVersion != 0 && claim.QueueVersion != g.queueVersion"
  new: "false"
  package: internal/frontend/sqs/action
  test: TestAReceiveObeysSettingsThatAnotherBrokerChanged

- name: a refusal rests on cached settings
  file: internal/frontend/sqs/action/send.go
  old: "if !q.fresh && slices"
  new: "if false && slices"
  package: internal/frontend/sqs/action
  test: TestASendObeysSettingsThatAnotherBrokerChanged

- name: a handle works in another queue
  file: broker/sqs_change.go
  old: "!authentic || receipt.Queue != q.ID()"
  new: "!authentic"
  package: internal/frontend/sqs/action
  test: TestAHandleWorksOnlyInItsOwnQueue

- name: a handle is judged by a cached queue
  file: internal/frontend/sqs/action/change.go
  old: "case !q.fresh && (outcome"
  new: "case false && (outcome"
  package: internal/frontend/sqs/action
  test: TestAHandleWorksOnlyInItsOwnQueue

- name: a handle needs no MAC
  file: broker/wireid/receipt.go
  old: "if !hmac.Equal(raw[receiptBytes:], c.receiptMAC(raw[:receiptBytes])) {"
  new: "if false {"
  package: broker/wireid
  test: TestHandlesOpenOnlyUnchangedAndInTheirInstallation

- name: a superseded handle applies
  file: broker/internal/delivery/receipt.go
  old: "case m.lease != change.Lease && !m.wasGivenBack():"
  new: "case false:"
  package: internal/frontend/sqs/action
  test: TestHandlesOfAStandardQueue

- name: an expired FIFO handle deletes
  file: broker/internal/delivery/receipt.go
  old: "case !m.leased && r.keyed:"
  new: "case !m.leased && r.keyed && !change.Settle:"
  package: internal/frontend/sqs/action
  test: TestHandlesOfAFIFOQueue

- name: an expired FIFO handle changes the visibility
  file: broker/internal/delivery/receipt.go
  old: "case !m.leased && r.keyed:"
  new: "case !m.leased && r.keyed && change.Settle:"
  package: internal/frontend/sqs/action
  test: TestHandlesOfAFIFOQueue

- name: visibility passes twelve hours
  file: broker/internal/delivery/receipt.go
  old: "if deadline.After(change.Latest) {"
  new: "if deadline.After(change.Latest) && false {"
  package: internal/frontend/sqs/action
  test: TestVisibilityEndsWithinTwelveHoursOfTheReceive

- name: peers are not told of an earlier deadline
  file: broker/internal/delivery/receipt.go
  old: "r.hastened = r.hastened || next.due < m.due"
  new: ""
  package: broker/internal/delivery
  test: TestADeadlineMovesForOneMessage

- name: an overdue message keeps the long lease
  file: broker/internal/delivery/claim.go
  old: "leaseTime = overdueLease"
  new: "_ = overdueLease"
  package: broker/internal/delivery
  test: TestAnOverdueMessageIsLeasedBriefly

- name: deliveryLimit applies to SQS consumers
  file: broker/message_engine.go
  old: "if group.Name == SQSGroup {"
  new: "if false {"
  package: internal/frontend/sqs/action
  test: TestRedeliveryIgnoresTheQueuesOwnLimits

- name: a lost response counts
  file: internal/frontend/sqs/action/receive.go
  old: "if written {"
  new: "if true {"
  package: internal/frontend/sqs/action
  test: TestAResponseThatWasNotWrittenDoesNotCount

- name: a short poll ignores the in-flight limit
  file: broker/message_dispatch.go
  old: "case claimed.AtLimit && c.req.sqs != nil && !c.req.Wait:"
  new: "case false:"
  package: internal/frontend/sqs/action
  test: TestOnlyAShortPollIsRefusedAtTheInFlightLimit

- name: FIFO queues have no order
  file: internal/frontend/sqs/action/receive.go
  old: "request.Delivery = broker.PerKey"
  new: "request.Delivery = broker.PerMessage"
  package: internal/frontend/sqs/action
  test: TestAGroupIsHeldBehindAMessageInFlight

- name: a FIFO group is spread over partitions
  file: internal/frontend/sqs/action/message_in.go
  old: "item.ByKey = true"
  new: "item.ByKey = false"
  package: internal/frontend/sqs/action
  test: TestAGroupIsHeldBehindAMessageInFlight

- name: the queue scope records no digests
  file: internal/frontend/sqs/action/send.go
  old: "q.fifo() && !q.settings.DeduplicatePerGroup"
  new: "false"
  package: internal/frontend/sqs/action
  test: TestADuplicateGetsTheOriginalsID

- name: a batch repeats a deduplication ID
  file: broker/sqs_send_unique.go
  old: "taken || seen[digest]"
  new: "taken"
  package: internal/frontend/sqs/action
  test: TestADuplicateGetsTheOriginalsID

- name: digests are shared between queues
  file: broker/sqs_send_unique.go
  old: "tx.ClaimSQSDigests(s.queue.id,"
  new: "tx.ClaimSQSDigests(0,"
  package: internal/frontend/sqs/action
  test: TestADeduplicationIDBelongsToOneQueueUntilItExpires

- name: a digest never expires
  file: pg/sql/sqs/claim_sqs_digests.sql
  old: "when holder.released then excluded.message_id"
  new: "when false then excluded.message_id"
  package: internal/frontend/sqs/action
  test: TestADeduplicationIDBelongsToOneQueueUntilItExpires

- name: a reused digest keeps its old expiry
  file: pg/sql/sqs/claim_sqs_digests.sql
  old: "when holder.released then excluded.expires_at"
  new: "when false then excluded.expires_at"
  package: internal/frontend/sqs/action
  test: TestADeduplicationIDBelongsToOneQueueUntilItExpires

- name: a move leaves its message in the source
  file: broker/sqs_move.go
  old: "Status: AckCompleted,"
  new: "Status: AckRetry,"
  package: internal/frontend/sqs/action
  test: TestAnOverdueMessageMovesWithItsIdentity

- name: a move deduplicates
  file: broker/sqs_move.go
  old: "keepDuplicates: true,"
  new: "dropDuplicates: true,"
  package: internal/frontend/sqs/action
  test: TestAFIFOMessageThatMovesToAQueueAgainIsNoDuplicate

- name: a move ignores the message group
  file: broker/sqs_move.go
  old: "move.ByKey && hasKey"
  new: "false && hasKey"
  package: internal/frontend/sqs/action
  test: TestMovedFIFOMessagesKeepTheirOrderAndSkipDeduplication

- name: a move decrypts
  file: broker/sqs_move.go
  old: "alwaysSealed: source.options.EverEncrypted &&"
  new: "alwaysSealed: false &&"
  package: internal/frontend/sqs/action
  test: TestAnEncryptedMessageStaysEncryptedWhenItMoves

- name: a message has any size
  file: internal/frontend/sqs/action/message_in.go
  old: "case sizeOf(in) > limit:"
  new: "case false:"
  package: internal/frontend/sqs/action
  test: TestInvalidMessagesAreRefusedAndNotStored

- name: a body has any characters
  file: internal/frontend/sqs/action/message_in.go
  old: "case !allowedText(in.MessageBody):"
  new: "case false:"
  package: internal/frontend/sqs/action
  test: TestInvalidMessagesAreRefusedAndNotStored

- name: a group ID has any length
  file: internal/frontend/sqs/action/message_in.go
  old: " && len(text) <= maxTokenBytes"
  new: ""
  package: internal/frontend/sqs/action
  test: TestInvalidMessagesAreRefusedAndNotStored

- name: a parameter has any value
  file: internal/frontend/sqs/action/message_in.go
  old: "if *value < low || *value > high {"
  new: "if *value < low {"
  package: internal/frontend/sqs/action
  test: TestInvalidMessagesAreRefusedAndNotStored

- name: headers have any size
  file: internal/frontend/sqs/action/message_in.go
  old: " && size <= room"
  new: ""
  package: internal/frontend/sqs/action
  test: TestHeadersStayWithinTheLimitOfHTTP

- name: a message has any number of attributes
  file: internal/frontend/sqs/action/message_attributes.go
  old: "if len(values) > maxAttributes {"
  new: "if false {"
  package: internal/frontend/sqs/action
  test: TestInvalidMessagesAreRefusedAndNotStored

- name: an attribute name has any length
  file: internal/frontend/sqs/action/message_attributes.go
  old: "if len(name) > maxAttributeNameBytes {"
  new: "if false {"
  package: internal/frontend/sqs/action
  test: TestInvalidMessagesAreRefusedAndNotStored

- name: an attribute type has any length
  file: internal/frontend/sqs/action/message_attributes.go
  old: "len(dataType) > maxAttributeNameBytes || "
  new: ""
  package: internal/frontend/sqs/action
  test: TestInvalidMessagesAreRefusedAndNotStored

- name: a trace header has any length
  file: internal/frontend/sqs/action/message_attributes.go
  old: " && len(text) <= maxTraceHeaderBytes"
  new: ""
  package: internal/frontend/sqs/action
  test: TestInvalidMessagesAreRefusedAndNotStored

- name: all headers become attributes
  file: internal/frontend/sqs/action/message_out.go
  old: "len(valid) < maxAttributes && "
  new: ""
  package: internal/frontend/sqs/action
  test: TestTheFirstTenValidHeadersBecomeAttributes

- name: a batch has any number of entries
  file: internal/frontend/sqs/action/batch.go
  old: "case len(ids) > maxBatchEntries:"
  new: "case false:"
  package: internal/frontend/sqs/action
  test: TestBatchesAreRefusedWholeOrByEntry

- name: an entry ID has any length
  file: internal/frontend/sqs/action/batch.go
  old: "len(id) > maxEntryIDBytes || "
  new: ""
  package: internal/frontend/sqs/action
  test: TestBatchesAreRefusedWholeOrByEntry

- name: a batch has any size
  file: internal/frontend/sqs/action/send.go
  old: "if size > maxMessageBytes {"
  new: "if false {"
  package: internal/frontend/sqs/action
  test: TestBatchesAreRefusedWholeOrByEntry

- name: an outdated queue keeps refusing sends
  file: internal/frontend/sqs/action/send.go
  old: "q.doubt(result.Err)"
  new: "result.Err"
  package: internal/frontend/sqs/action
  test: TestATenantAtItsLimitsCanUseARecreatedQueue

- name: an outdated delay keeps refusing sends
  file: internal/frontend/sqs/action/send.go
  old: "q.doubt(err)"
  new: "err"
  package: internal/frontend/sqs/action
  test: TestADelayThatAnotherBrokerRemovedRefusesNothing

- name: an outdated queue keeps refusing receives
  file: internal/frontend/sqs/action/receive.go
  old: "q.doubt(err)"
  new: "err"
  package: internal/frontend/sqs/action
  test: TestATenantAtItsLimitsCanUseARecreatedQueue

- name: a lease that was given back supersedes the one before it
  file: broker/internal/delivery/receipt.go
  old: " && !m.wasGivenBack():"
  new: ":"
  package: broker/internal/delivery
  test: TestALeaseThatWasGivenBackSupersedesNothing
