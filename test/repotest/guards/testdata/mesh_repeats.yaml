# When the mesh repeats a frame, and how often.

- name: a missed echo starts the repeats
  file: mesh/membership.go
  old: "way.sender.expectLoss(now)"
  new: "way.sender.expectLoss(time.Time{})"
  package: mesh
  test: TestFramesAreRepeatedOnlyForAWhileAfterAMissedEcho

- name: a path without loss gets no repeats
  file: mesh/sender.go
  old: "if s.loses(now) {"
  new: "if true {"
  package: mesh
  test: TestFramesAreRepeatedOnlyForAWhileAfterAMissedEcho

- name: a path stops counting as lossy
  file: mesh/sender.go
  old: "s.lossy = now.Add(lossyFor)"
  new: "s.lossy = now.Add(time.Hour)"
  package: mesh
  test: TestFramesAreRepeatedOnlyForAWhileAfterAMissedEcho

- name: the repeats of a frame are limited
  file: mesh/sender.go
  old: "if r.step < resendLimit {"
  new: "if true {"
  package: mesh
  test: TestFramesAreRepeatedOnlyForAWhileAfterAMissedEcho

- name: invalidations are repeated like wakes
  file: mesh/sender.go
  old: "if frame.Kind != KindWake && frame.Kind != KindInvalidation {"
  new: "if frame.Kind != KindWake {"
  package: mesh
  test: TestTheLastRepeatReplacesALostFrame

- name: repeats keep wakes fast under loss
  file: mesh/sender.go
  old: "if s.loses(now) {"
  new: "if false {"
  package: mesh
  test: TestInterestDoesNotSlowWakesDown

- name: one unanswered round becomes overdue among completed ones
  file: mesh/beacon.go
  old: "next-b.open[0].number >= openRounds"
  new: "next > 0 && len(b.open) >= openRounds"
  package: mesh
  test: TestRareLossesCountAsThreeSecondsEach
