- name: a form gets the value of a tenant's key as its outcome
  file: internal/feature/submission/store/outcome.sql
  old: "tenant = $1"
  new: "$1::uuid is not null"
  package: internal/feature/submission
  test: TestAClaimIsHeldUntilItIsFinishedOrReleased

- name: a form's outcome replaces a tenant's key
  file: internal/feature/submission/store/finish.sql
  old: "tenant = $1"
  new: "$1::uuid is not null"
  package: internal/feature/submission
  test: TestAClaimIsHeldUntilItIsFinishedOrReleased

- name: a refused form deletes a tenant's key
  file: internal/feature/submission/store/release.sql
  old: "tenant = $1"
  new: "$1::uuid is not null"
  package: internal/feature/submission
  test: TestAClaimIsHeldUntilItIsFinishedOrReleased
