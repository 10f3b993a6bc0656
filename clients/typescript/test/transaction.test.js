import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import {
  Client,
  DuplicateError,
  InvalidRequestError,
  LeaseLostError,
  PreconditionError,
  UnsupportedError,
} from "waggle";
import { isSettled, runningCommit } from "../dist/settlement.js";
import { uniqueName } from "./cluster.js";
import { failure, pop, pushReply, realClient, serve } from "./core-support.js";

/** Sends a message and leases it. */
async function leasedJob(client, delivery = "key") {
  const name = uniqueName();
  await client.queue(name).send("job", { key: "k" });
  return (await pop(name, 1, `delivery=${delivery}`))[0];
}

test("a transaction commits sends, an ack, key-value operations and timers", async () => {
  const [client, name] = [realClient(), uniqueName()];
  const job = await leasedJob(client);
  await client.kv(name).put("old", 1);

  const committing = client
    .transaction()
    .send(name, 2n ** 60n, { key: "k" })
    .send(name, Uint8Array.of(255), { key: "k" })
    .send(name, "later", { delayMs: 60_000 })
    .ack(job)
    .kvPut(name, "a", { n: 1 })
    .kvGet(name, "a")
    .kvGet(name, "none")
    .kvIncrement(name, "count", 5)
    .kvDelete(name, "old")
    .scheduleTimer(name, "t", "ring", { delayMs: 60_000 })
    .cancelTimer(name, "none")
    .commit();
  await runningCommit(job);
  assert.equal(isSettled(job), true);

  const { sends, kv, timers } = await committing;
  assert.deepEqual(
    sends.map((send) => send.status),
    ["queued", "queued", "scheduled"],
  );
  assert.deepEqual(
    [kv[0].applied, kv[1].entry.value, kv[2].entry, kv[3].value, kv[4].value],
    [true, { n: 1 }, undefined, 5, 1],
  );
  assert.deepEqual(
    timers.map((timer) => timer.status),
    ["scheduled", "absent"],
  );
  assert.deepEqual(
    (await pop(name, 2)).map((message) => message.data),
    [2n ** 60n, { base64: "/w==" }],
  );
  assert.throws(() => client.transaction().ack(job), /ack it only once/);
});

test("an ack under another lease rolls the transaction back", async () => {
  const [client, name] = [realClient(), uniqueName()];

  for (const delivery of ["key", "partition"]) {
    const job = await leasedJob(client, delivery);
    const stale = { ...job, leaseId: "00000000-0000-7000-8000-000000000001" };

    await assert.rejects(client.transaction().kvPut(name, delivery, 1).ack(stale).commit(), LeaseLostError);
    assert.equal(isSettled(stale), false);
    assert.equal(await client.kv(name).get(delivery), undefined);

    assert.throws(() => client.transaction().ack({ ...job, leaseId: undefined }), InvalidRequestError);
    await client.transaction().ack(job).ack(job).commit();
  }
});

test("a transaction deduplicates against a send with the same ID", async () => {
  const [client, name] = [realClient(), uniqueName()];
  await client.queue(name).send(1, { transactionId: "once" });
  await assert.rejects(client.transaction().send(name, 1, { transactionId: "once" }).commit(), DuplicateError);
});

test("a failed precondition names its operation and does not log the value", async () => {
  const [client, name] = [realClient(), uniqueName()];
  const { version } = await client.kv(name).put("taken", "secret");

  const transaction = client.transaction().send(name, 1).kvPut(name, "a", 1);
  const error = await failure(transaction.kvPutIfAbsent(name, "taken", 2, { required: true }).commit());
  assert.ok(error instanceof PreconditionError);
  assert.deepEqual(error.failed, { index: 1, reason: "exists", version, value: "secret" });
  assert.doesNotMatch(inspect(error), /secret/);
  assert.equal(await client.kv(name).get("a"), undefined);
});

test("a failed condition rolls a transaction back, unless its write is not required", async () => {
  const writes = [
    (tx, name, options) => tx.kvPutIfAbsent(name, "k", 2, options),
    (tx, name, options) => tx.kvPut(name, "k", 2, { ifVersion: 0, ...options }),
    (tx, name, options) => tx.kvIncrement(name, "k", 1, { max: 1, ...options }),
    (tx, name, options) => tx.kvDelete(name, "k", { ifVersion: 0, ...options }),
  ];
  for (const write of writes) {
    const [client, name] = [realClient(), uniqueName()];
    const withEffect = () => client.transaction().kvPut(name, "effect", 1).kvDelete(name, "absent");
    await client.kv(name).put("k", 1);

    await assert.rejects(write(withEffect(), name, {}).commit(), PreconditionError);
    assert.equal(await client.kv(name).get("effect"), undefined);

    const { kv } = await write(withEffect(), name, { required: false }).commit();
    assert.deepEqual(
      kv.map((result) => result.applied),
      [true, false, false],
    );
  }
});

test("a transaction commits once", async () => {
  const transaction = realClient().transaction().kvIncrement(uniqueName(), "n");
  const first = transaction.commit();

  await assert.rejects(transaction.commit(), InvalidRequestError);
  await first;
  await assert.rejects(transaction.commit(), InvalidRequestError);
  assert.throws(() => transaction.send("q", 1), InvalidRequestError);
});

test("no write is retried while its outcome is unknown", async (t) => {
  const server = await serve(t, (_, response) => void response.destroy());
  const client = new Client({ urls: server.url });
  const calls = [
    () => client.transaction().send("q", 1).commit(),
    () => client.kv("n").increment("k"),
    () => client.timers("q").schedule("t", 1, { delayMs: 1 }),
    () => client.schedules.run("s"),
  ];

  for (const call of calls) {
    await assert.rejects(call(), { outcomeUnknown: true });
  }
  assert.equal(server.requests.filter(({ path }) => path !== "/api/v1/outcome").length, calls.length);
});

test("an unclear response settles no job, and a second commit has the same IDs", async (t) => {
  const bodies = ["<html>", { success: true, results: [] }, { success: false, reason: "db_error" }];
  const server = await serve(t, () => ({ body: bodies.shift() }));
  const job = { queue: "q", transactionId: "t", partitionId: "p", leaseId: "l", offset: 0 };
  const transaction = new Client({ urls: server.url }).transaction().send("q", 1).ack(job);

  while (bodies.length > 0) {
    await assert.rejects(transaction.commit(), { outcomeUnknown: true });
  }
  assert.equal(isSettled(job), false);
  assert.deepEqual(server.requests[2].body, server.requests[0].body);
  assert.equal(server.requests[0].body.operations[1].offset, 0);
});

test("an old broker gets no binary write", async (t) => {
  const server = await serve(t, (request) => pushReply(request, {}, {}));
  const client = new Client({ urls: server.url });
  const data = Uint8Array.of(1);
  const calls = [
    () => client.transaction().send("q", data).commit(),
    () => client.transaction().scheduleTimer("q", "t", data, { delayMs: 1 }).commit(),
    () => client.timers("q").schedule("t", data, { delayMs: 1 }),
    () => client.schedules.put("s", { cron: "@daily", queue: "q", data }),
  ];

  for (const call of calls) {
    await assert.rejects(call(), UnsupportedError);
  }
  assert.ok(server.requests.every(({ items }) => items?.length === 0));
});

test("a transaction reports an ignored delay", async (t) => {
  const body = { success: true, results: [{ type: "push", transactionId: "t", messageId: "m" }] };
  const client = new Client({ urls: (await serve(t, () => ({ body }))).url });
  await assert.rejects(client.transaction().send("q", 1, { delayMs: 1 }).commit(), { code: "delay_ignored" });
});

test("binary support is checked until a broker confirms it", async (t) => {
  const checks = [{ "waggle-compact-push": "1" }, { "waggle-delayed-push": "true" }];
  const committed = { body: { success: true, results: [{ type: "push", transactionId: "t", messageId: "m" }] } };
  const server = await serve(t, (request) => (request.items ? pushReply(request, {}, checks.shift()) : committed));
  const client = new Client({ urls: server.url });
  const commit = () => client.transaction().send("q", Uint8Array.of(1)).commit();

  await assert.rejects(commit(), { name: "UnavailableError", outcomeUnknown: false });
  await commit();
  await commit();
  assert.deepEqual(
    server.requests.map(({ path }) => path),
    ["/api/v1/push", "/api/v1/push", "/api/v1/transaction", "/api/v1/transaction"],
  );
});
