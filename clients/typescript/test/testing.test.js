import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { ClosedError, DeadLetter, InvalidRequestError, RetryAfter, Snooze, UnavailableError, Worker } from "waggle";
import { RecordingClient, runHandler } from "waggle/testing";

const { mock: fetched } = mock.method(globalThis, "fetch", () => assert.fail("fetched"));

test("a recording client lists sends and committed transactions as a worker would read them", async () => {
  const client = new RecordingClient();
  const options = { key: "k", headers: { h: "v" }, schemaVersion: 2, transactionId: "one", delayMs: 5 };
  const { status } = await client.queue("a").send({ n: 2n ** 60n, absent: undefined }, options);
  await client.queue("b").sendMany([{ data: null }]);
  await client.transaction().send("b", Uint8Array.of(255), { delayMs: 1 }).commit();
  client.transaction().send("b", "not committed");
  await assert.rejects(client.queue("a").send(Number.NaN), InvalidRequestError);

  const payload = { data: { n: 2n ** 60n }, bytes: new TextEncoder().encode('{"n":1152921504606846976}') };
  assert.equal(status, "scheduled");
  assert.deepEqual(client.sent("a"), [
    { queue: "a", ...payload, ...options, partition: undefined, deliverAt: undefined },
  ]);
  assert.deepEqual(
    client.sent().map(({ data }) => data),
    [payload.data, null, Uint8Array.of(255)],
  );

  client.clear();
  assert.deepEqual(client.sent(), []);
});

test("a recording client fails sends on request, and once it is closed", async () => {
  const client = new RecordingClient();
  client.failSends(new UnavailableError("down"));
  await assert.rejects(client.queue("q").send(1), /down/);
  await assert.rejects(client.transaction().send("q", 1).commit(), /down/);

  client.failSends(undefined);
  await client.queue("q").send(2);
  await client.close();
  await assert.rejects(client.queue("q").send(3), ClosedError);
  assert.equal(client.sent().length, 1);
});

test("a recording client refuses what needs a broker", async () => {
  const client = new RecordingClient();
  for (const call of [
    () => client.kv("n").get("k"),
    () => client.queue("q").configure({}),
    () => client.timers("q").cancel("k"),
    () => client.schedules.list(),
    () => client.transaction().send("q", 1).kvIncrement("n", "k").commit(),
    () => new Worker(client, "q", () => {}).run(),
  ]) {
    await assert.rejects(call, { name: "UnsupportedError", message: /needs a broker/ });
  }

  assert.deepEqual(client.sent(), []);
  assert.equal(fetched.callCount(), 0);
});

test("runHandler encodes the data, and applies a worker's rules", async () => {
  const check = (job) => assert.deepEqual([job.data, job.key, job.attempt], ["1970-01-01T00:00:00.000Z", "k", 3]);
  const result = await runHandler(check, new Date(0), { key: "k", attempt: 3 });
  assert.deepEqual(result, { status: "completed", delayMs: undefined, error: undefined });
  await assert.rejects(runHandler(check, new Map()), InvalidRequestError);

  for (const [error, status, delayMs] of [
    [new Error("no"), "failed"],
    [undefined, "failed"],
    [new RetryAfter(7), "failed", 7],
    [new Snooze(1e12), "retry", 86_400_000],
    [new DeadLetter(), "dlq"],
  ]) {
    assert.deepEqual(await runHandler(() => Promise.reject(error), 1), { status, delayMs, error });
  }
});

test("a job that a recorded transaction acks is completed, even if its handler throws", async () => {
  const handler = (job) => new RecordingClient().transaction().ack(job).commit().then(assert.fail);
  assert.equal((await runHandler(handler, 1)).status, "completed");
});
