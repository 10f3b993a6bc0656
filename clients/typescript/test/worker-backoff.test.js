import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { RetryAfter, Snooze } from "waggle";
import { aborted, Fixture, until } from "./worker-support.js";

const fail = () => assert.fail("planned");
const timeOut = async (job) => Promise.reject(await aborted(job));

describe("back-off", { concurrency: true }, () => {
  for (const delivery of ["key", "message", "partition"]) {
    test(`only the default back-off yields to the queue's, with ${delivery} delivery`, async (t) => {
      for (const [handler, options, preferQueueBackoff] of [
        [fail, {}, true],
        [fail, { backoffMs: fail }, true],
        [timeOut, { handlerTimeoutMs: 1 }, true],
        [fail, { backoffMs: () => 900 }, undefined],
        [() => Promise.reject(new RetryAfter(900)), {}, undefined],
        [() => Promise.reject(new Snooze(900)), {}, undefined],
      ]) {
        const f = new Fixture(t);
        await f.pushNumbers(1);
        const worker = f.start(handler, { delivery, backoffMs: undefined, ...options });
        const ack = await until(() => f.acks[0]);
        void worker.stop();

        assert.equal(ack.preferQueueBackoff, preferQueueBackoff);
        assert.ok(ack.delayMs >= 750 && ack.delayMs <= 1000);
      }
    });
  }
});
