- name: a FIFO receive takes unread messages in offset order
  file: broker/sqs_receive.go
  old: "claim.Keyed && r.Batch > 1"
  new: "false"
  package: internal/frontend/sqs/action
  test: TestAFIFOReceiveIsFilledFromOneGroup

- name: a key is taken before its window is open
  file: broker/internal/delivery/claim_fill.go
  old: "min(at.end, first.offset+fillWindow)"
  new: "min(at.end, first.offset)"
  package: broker/internal/delivery
  test: TestADeepBacklogIsFilledByKeyOldestFirst

- name: reading ahead has no window
  file: broker/internal/delivery/claim_fill.go
  old: "min(at.end, before)"
  new: "at.end"
  package: broker/internal/delivery
  test: TestADeepBacklogIsFilledByKeyOldestFirst

- name: a partition that is read ahead starves the unread ones
  file: broker/internal/delivery/claim_fill.go
  old: "len(next) == 0"
  new: "true"
  package: broker/internal/delivery
  test: TestFillingKeysStarvesNoPartition

- name: reading ahead ignores the size of messages
  file: broker/internal/delivery/claim_fill.go
  old: "c.bytesAhead < maxFillBytes && "
  new: ""
  package: broker/internal/delivery
  test: TestFillingKeysReadsABoundedNumberOfBytes

- name: reading ahead ignores the limit on open messages
  file: broker/internal/delivery/claim_fill.go
  old: "!c.nearMaxOpen(0) && "
  new: ""
  package: broker/internal/delivery
  test: TestFillingKeysLeavesRoomForOtherPartitions
