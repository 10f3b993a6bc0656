- name: a claim without a connection is not marked
  file: broker/claims.go
  old: "unreachable(err)"
  new: "err"
  package: broker
  test: TestAClaimWithoutAConnectionIsUnavailable

- name: a lost autoAck claim is repeated
  file: broker/claims.go
  old: "mayHaveConsumed := !j.leased"
  new: "mayHaveConsumed := false"
  package: broker
  test: TestAWaitingAutoAckPopReportsALostClaim

- name: a failed read after autoAck looks safe to repeat
  file: broker/pop.go
  old: "(databaseFailed ||"
  new: "(databaseFailed && false ||"
  package: broker
  test: TestAFailedReadAfterAnAutoAckClaimIsAnUnknownOutcome

- name: a failed read of segments is not marked
  file: broker/claimed_parts.go
  old: "unavailable(err)"
  new: "err"
  package: broker
  test: TestAFailedReadAfterAnAutoAckClaimIsAnUnknownOutcome

- name: unconfirmed acks are an internal error
  file: broker/cause.go
  old: ", errors.Is(err, errNotCommitted)"
  new: ""
  package: broker
  test: TestUnconfirmedAcksOfAnAutoAckPopAreAnUnknownOutcome

- name: a dropped ready set discards an autoAck claim
  file: broker/park.go
  old: "if c.claiming && c.req.AutoAck {"
  new: "if false {"
  package: broker
  test: TestAnAutoAckClaimOutlivesItsReadySet

- name: an interrupted pop with an empty claim stops waiting
  file: broker/park.go
  old: "c.leaving, c.leaveErr = true, err"
  new: "c.leaving = true"
  package: broker
  test: TestAnAutoAckPopWaitsOnIfItsSetIsDroppedDuringAnEmptyClaim

- name: an interrupted pop waits for a claim that is never sent
  file: broker/claims.go
  old: "w.finish(j.call, popOutcome{err: j.call.leaveErr})"
  new: ""
  package: broker
  test: TestAnAutoAckPopBeginsAgainIfItsSetIsDroppedBeforeItsClaimIsSent

- name: a late autoAck claim looks like a timeout
  file: broker/park.go
  old: "err = errLateAutoAck"
  new: "err = errLate"
  package: broker
  test: TestALateAutoAckClaimIsAnUnknownOutcome
