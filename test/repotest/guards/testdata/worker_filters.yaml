- name: a tenant reads the worker filters of another's group
  file: internal/feature/workerfilter/store/find.sql
  old: "q.tenant = $1"
  new: "$1::uuid is not null"
  package: internal/feature/workerfilter
  test: TestAnnouncementsAreSharedBoundedAndExpire

- name: a key announces a filter in a group that it cannot consume
  file: api/worker_filters.go
  old: "!x.may(grant.ToConsume(queue, group))"
  new: "!x.may(grant.ToInspectGroup(queue, group))"
  package: test/granttest
  test: TestEveryRouteNeedsItsGrant
