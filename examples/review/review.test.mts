// Tests the review in simulated time, without a broker. After `make client-tools`, run this in clients/typescript:
//
//   npx tsc --project ../../examples/review && node --test ../../examples/review/dist/review.test.mjs
import assert from "node:assert/strict";
import { afterEach, beforeEach, test } from "node:test";
import { TaskTester } from "waggle/testing";
import { app, ocr, open, payments, tell } from "./review.mjs";

const HOUR_MS = 3_600_000;

let tester: TaskTester;
beforeEach(() => {
  tester = new TaskTester(app);
});
afterEach(() => tester.close());

test("a review takes comments until its verdict, and the next review does not see that", async () => {
  const first = await open(7, 16);
  await tester.advance(HOUR_MS);
  await tell(7, "comment", "page 3 is upside down");
  await tell(7, "verdict", "approved");

  assert.deepEqual(await first.result(), { verdict: "approved", comments: ["page 3 is upside down"] });
  assert.equal(tester.jobs(ocr).length, 16);
  assert.equal(await tell(7, "comment", "too late"), false);

  const second = await open(7, 1);
  assert.deepEqual(await second.result(), { verdict: "expired", comments: [] });
});

test("comments do not extend the 24 hours", async () => {
  const handle = await open(7, 1);
  await tester.advance(23 * HOUR_MS);
  await tell(7, "comment", "still reading");
  await tester.advance(HOUR_MS);

  assert.deepEqual((await handle.status()).result, { verdict: "expired", comments: ["still reading"] });
});

test("a charge that fails is repeated without using an attempt", async (t) => {
  const charge = t.mock.method(payments, "charge");
  charge.mock.mockImplementationOnce(() => Promise.reject(new Error("the provider is down")));

  const { state, attempts } = await (await open(7, 1)).wait();
  assert.deepEqual([state, attempts.length, charge.mock.callCount()], ["completed", 1, 2]);
});

test("a review that is cancelled or fails is refunded", async (t) => {
  const refunds: string[] = [];
  t.mock.method(payments, "refund", async (charge: string) => void refunds.push(charge));

  const cancelled = await open(7, 1);
  await tester.advance(HOUR_MS);
  await cancelled.cancel();
  assert.equal((await cancelled.wait()).state, "cancelled");

  tester.stub(ocr, () => Promise.reject(new Error("unreadable")));
  assert.equal((await (await open(8, 1)).wait()).state, "dead_lettered");
  assert.deepEqual(refunds, ["charge-7", "charge-8"]);
});
