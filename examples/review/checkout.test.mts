// Tests the checkout in simulated time, without a broker. After `make client-tools`, run this in clients/typescript:
//
//   npx tsc --project ../../examples/checkout && node --test ../../examples/checkout/dist/checkout.test.mjs
import assert from "node:assert/strict";
import { test } from "node:test";
import { TaskTester } from "waggle/testing";
import { app, checkout, ship } from "./checkout.mjs";

const DAY_MS = 86_400_000;

test("a paid order ships after two weeks", async (t) => {
  const tester = new TaskTester(app);
  t.after(() => tester.close());

  const handle = await checkout.submit({ order: 1234 });
  await tester.advance(60_000);
  assert.equal((await handle.status()).state, "suspended");

  await app.signal("paid:1234", { ok: true });
  await tester.advance(13 * DAY_MS);
  assert.deepEqual(tester.jobs(ship), []);
  assert.equal(await handle.result(), "shipped order 1234 (charge-1234)");
});

test("an unpaid order fails after an hour", async (t) => {
  const tester = new TaskTester(app);
  t.after(() => tester.close());

  const handle = await checkout.submit({ order: 1234 });
  await assert.rejects(handle.result({ timeoutMs: 3_600_000 }), { error: /^SignalTimeoutError/ });
});
