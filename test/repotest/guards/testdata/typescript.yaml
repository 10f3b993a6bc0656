- name: TypeScript outbox sends outside a transaction
  file: clients/typescript/src/outbox-drivers.ts
  old: "=== \"I\""
  new: "=== \"X\""
  package: clients/typescript
  test: "test/outbox.test.js::an outbox refuses a pool and a client outside a transaction"

- name: TypeScript inbox commits without its claim
  file: clients/typescript/src/inbox-claim.ts
  old: "throw new LeaseLostError(\"the claim was lost before the row was completed\");"
  new: ""
  package: clients/typescript
  test: "test/inbox.test.js::the writes of a handler whose claim was taken over do not commit"

- name: a write is resent after an unknown outcome
  file: clients/typescript/src/transport.ts
  old: " || (repeated && !request.repeatable)"
  new: ""
  package: clients/typescript
  test: "test/transport.test.js::an unrepeatable request is not resent after an unknown outcome"

- name: the tenant is not sent
  file: clients/typescript/src/transport.ts
  old: "headers[\"x-queen-tenant\"] = this.#tenant;"
  new: ""
  package: clients/typescript
  test: "test/transport.test.js::a request has the path prefix, the tenant and the URL's credentials"

- name: a failed item counts as stored
  file: clients/typescript/src/producer.ts
  old: "item.status !== \"failed\""
  new: "true"
  package: clients/typescript
  test: "test/producer.test.js::only failed items are retried, ahead of later sends"

- name: spooled messages are not resent
  file: clients/typescript/src/push.ts
  old: "spooled.copies?.push(message);"
  new: ""
  package: clients/typescript
  test: "test/producer.test.js::spooled messages are resent first when their broker is gone"

- name: close drops waiting sends
  file: clients/typescript/src/client.ts
  old: "producer.drain()"
  new: "producer"
  package: clients/typescript
  test: "test/producer.test.js::close waits for earlier sends and refuses later calls"

- name: a transaction's ack names no lease
  file: clients/typescript/src/transaction.ts
  old: "status, transactionId, partitionId, leaseId,"
  new: "status, transactionId, partitionId,"
  package: clients/typescript
  test: "test/transaction.test.js::an ack under another lease rolls the transaction back"

- name: a refused renewal is ignored
  file: clients/typescript/src/worker/lease.ts
  old: "this.#lose(\"the broker refused to renew it\");"
  new: ""
  package: clients/typescript
  test: "test/worker-faults.test.js::a refused renewal aborts the handler"
