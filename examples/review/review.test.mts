// Tests the review in simulated time, without a broker. After `make client-tools`, run this in clients/typescript:
//
//   npx tsc --project ../../examples/review && node --test ../../examples/review/dist/review.test.mjs
import assert from "node:assert/strict";
import { afterEach, beforeEach, test } from "node:test";
import { TaskTester } from "waggle/testing";
import { app, review, services } from "./review.mjs";

const HOUR_MS = 3_600_000;

let tester: TaskTester;
beforeEach(() => {
  tester = new TaskTester(app);
});
afterEach(() => tester.close());

test("a review is found by its document, and takes comments until its verdict", async () => {
  const handle = await review.submit({ doc: 7, page_count: 2 }, { unique: "doc-7" });
  await tester.advance(HOUR_MS);

  const found = await review.find("doc-7");
  await found?.send("comment", "page 1 is upside down");
  await found?.send("verdict", "approved");

  assert.deepEqual(await handle.result(), {
    verdict: "approved",
    pages: ["page 0 of document 7", "page 1 of document 7"],
    comments: ["page 1 is upside down"],
  });
  assert.equal(await review.find("doc-7"), undefined);
});

test("a review without a verdict is refunded after 24 hours, which comments do not extend", async (t) => {
  const refund = t.mock.method(services, "refund");
  const handle = await review.submit({ doc: 7, page_count: 1 });
  await tester.advance(23 * HOUR_MS);
  await handle.send("comment", "still reading");
  await tester.advance(HOUR_MS);

  assert.deepEqual(refund.mock.calls[0]?.arguments, ["charge-7"]);
  await assert.rejects(handle.result(), { error: /^SignalTimeoutError/ });
});

test("a cancelled review is refunded", async (t) => {
  const refund = t.mock.method(services, "refund");
  const handle = await review.submit({ doc: 7, page_count: 1 });
  await tester.advance(HOUR_MS);
  await handle.cancel();

  assert.equal((await handle.wait()).state, "cancelled");
  assert.equal(refund.mock.callCount(), 1);
});

test("a charge that fails is repeated without using an attempt", async (t) => {
  const pay = t.mock.method(services, "pay");
  pay.mock.mockImplementationOnce(() => Promise.reject(new Error("the provider is down")));
  const handle = await review.submit({ doc: 7, page_count: 1 });
  await handle.send("verdict", "approved");

  const { state, attempts } = await handle.wait();
  assert.deepEqual([state, attempts.length, pay.mock.callCount()], ["completed", 1, 2]);
});
