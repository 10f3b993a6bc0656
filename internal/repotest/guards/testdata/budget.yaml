- name: a budget has no limit
  file: internal/lib/budget/budget.go
  old: "b.used+growth > limit"
  new: "false"
  package: internal/lib/budget
  test: TestATimeoutLeavesTheHoldUnchanged
- name: small requests overtake a waiting one
  file: internal/lib/budget/budget.go
  old: "h.budget.Waiting()"
  new: "false"
  package: internal/lib/budget
  test: TestAnOversizedRequestPassesAloneAndInOrder
