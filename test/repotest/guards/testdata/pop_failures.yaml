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

- name: a late pop without a claim reports an unknown outcome
  file: broker/park.go
  old: "c.req.AutoAck && mayHaveClaimed"
  new: "c.req.AutoAck || mayHaveClaimed"
  package: broker
  test: TestALateAutoAckPopWithoutAClaimIsATimeout

- name: a pop that gives up overlooks a claim that has just ended
  file: broker/park.go
  old: "c.abandonedClaim = c.abandonedClaim || outcome.mayHaveClaimed()"
  new: ""
  package: broker
  test: TestAPopThatGivesUpAsItsClaimEndsKnowsOfTheClaim

- name: a displaced pop does not wait for the next queue
  file: broker/park.go
  old: "w.expecting[c] = struct{}{}"
  new: ""
  package: broker
  test: TestAGroupWaitsForARecreatedQueueDuringAnAutoAckClaim

- name: a displaced pop with messages stays in memory
  file: broker/pop.go
  old: " || call.displaced"
  new: ""
  package: broker
  test: TestAnAutoAckClaimOutlivesItsReadySet

- name: a pop that is displaced twice stays in memory
  file: broker/watch.go
  old: "if req.expecting != c {"
  new: "if false {"
  package: broker
  test: TestAPopThatLosesItsSetTwiceLeavesNothingBehind
