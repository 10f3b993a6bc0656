import assert from "node:assert/strict";
import { test } from "node:test";
import { AckQueue } from "../dist/worker/acks.js";
import { decodePop } from "../dist/worker/compact.js";
import { Lease } from "../dist/worker/lease.js";
import { consoleLogger } from "../dist/worker/log.js";
import { Pace } from "../dist/worker/pace.js";
import { Throttle } from "../dist/worker/throttle.js";

const UUID = "00010203-0405-0607-0809-0a0b0c0d0e0f";
const uuid = [...Buffer.from(UUID.replaceAll("-", ""), "hex")];
const ENCODINGS = ["json", "text", "binary", "null"];

/** Returns a function that gives repeatable integers below its argument. */
function seeded(seed) {
  let state = seed;
  return (limit) => {
    state = (state * 48_271) % 2_147_483_647;
    return state % limit;
  };
}

const number = (n) => (n < 128 ? [n] : [(n % 128) + 128, ...number(Math.floor(n / 128))]);
const field = (content) => [...number(Buffer.from(content).length), ...Buffer.from(content)];

/** Returns a version 2 response, and what its messages must decode to. */
function randomPop(random) {
  const text = () => ["", "a", "é€😀", "x".repeat(200)][random(4)];
  const count = 1 + random(4);
  const bytes = [field("[]"), field("key"), uuid, field("g"), count, field("q"), field("p"), uuid, count];
  const expected = [];

  for (let i = 0; i < count; i++) {
    const [offset, transactionId, key, value] = [2 ** random(53), text(), text(), text()];
    const payload = Uint8Array.from({ length: random(200) }, () => random(256));
    const flags = random(32);
    const encoding = flags & 1 ? 1 + random(3) : 0;

    bytes.push(number(offset), uuid, field(transactionId), field(text()), field(text()));
    bytes.push(number(1_800_000_000_000_999), 3, 0, field(key), 1, field("h"), field(value), 0, flags);
    bytes.push(flags & 1 ? encoding : [], flags & 2 ? field([255]) : []);
    bytes.push(flags & 4 ? [2, field("null"), 0, field("two"), 3, 7, 7] : []);
    bytes.push(flags & 8 ? [Array(9).fill(255), 1] : []);
    bytes.push(flags & 16 ? [1, field("n"), field("String"), field("v"), field(""), field("dlq")] : []);
    bytes.push(field(payload));

    const textKey = key === "" ? undefined : Buffer.from(key).toString("latin1");
    expected.push({
      id: UUID,
      transactionId,
      partition: "p",
      partitionId: UUID,
      offset,
      createdAtMs: 1_800_000_000_000,
      attempt: 3,
      uncountedAttempts: undefined,
      schemaVersion: undefined,
      key: key || undefined,
      orderingKey: flags & 2 ? "\xff" : textKey,
      headers: { h: value },
      encoding: ENCODINGS[encoding],
      payload,
    });
  }
  return { body: Uint8Array.from(bytes.flat(3)), expected };
}

test("a compact pop decodes to its messages, and no prefix of it decodes", () => {
  const random = seeded(1);
  for (let i = 0; i < 300; i++) {
    const { body, expected } = randomPop(random);
    const messages = decodePop(body, 2).messages.map(({ size, ...message }) => message);

    assert.deepEqual(messages, expected);
    assert.throws(() => decodePop(body.subarray(0, random(body.length)), 2), RangeError);
  }
});

test("a compact pop with missing or too many messages is refused", () => {
  const lease = (total) => Uint8Array.from([...uuid, ...field("g"), ...number(total)]);
  assert.throws(() => decodePop(lease(1), 1), /fewer messages/);
  assert.throws(() => decodePop(lease(10_001), 1), /too many messages/);
});

test("fuzz: a damaged compact pop decodes or throws a RangeError", () => {
  const random = seeded(2);
  const deadline = Date.now() + 1000 * Number(process.env.WAGGLE_FUZZ_SECONDS ?? 0);

  for (let i = 0; i < 1000 || Date.now() < deadline; i++) {
    const { body } = randomPop(random);
    for (let changes = 1 + random(4); changes > 0; changes--) {
      body[random(body.length)] = random(256);
    }

    let pop;
    try {
      pop = decodePop(body, [1, 3][random(8)] ?? 2);
    } catch (error) {
      assert.ok(error instanceof RangeError, error);
      continue;
    }
    assert.ok(pop.messages.reduce((sum, message) => sum + message.payload.length, 0) < body.length);
  }
});

test("an ack request is bounded in count and in text", () => {
  for (const [error, expected] of [
    [undefined, 2000],
    ["x".repeat(4095), 32],
  ]) {
    const acks = new AckQueue({});
    for (let i = 0; i < 4000; i++) {
      acks.add({ ack: { transactionId: "t", error }, mayLinger: true });
    }

    assert.ok(acks.isBacklogged());
    assert.equal(acks.lingersUntil, 0);
    assert.equal(acks.take().length, expected);
  }
});

test("a lease is lost by the clock, before its timer fires", () => {
  const standby = { watch() {}, release() {} };
  const context = { settings: { leaseMs: 1000 }, standby, throttle: new Throttle(performance.now()) };
  const lease = new Lease(context, UUID, 1, { at: performance.now() - 901, heldMs: 0 });
  const isLost = lease.isLost();
  lease.settle(1);

  assert.equal(isLost, true);
});

test("the prefetch follows the handlers' speed, and never exceeds eight jobs for each call observed", () => {
  const pace = new Pace();
  pace.observeCall(0);
  assert.equal(pace.prefetch(200), 8);

  pace.reset();
  for (let i = 0; i < 1000; i++) {
    pace.observeCall(100);
  }
  assert.equal(pace.prefetch(200), 100);
});

test("the default logger escapes control characters", (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  consoleLogger.warn("handler failed", { partition: "\x1b[2J", attempt: 1, error: new Error("\x1b[2J") });

  const [line] = warn.mock.calls[0].arguments;
  assert.match(line, /worker-parts\.test\.js/);
  assert.ok(!line.includes("\x1b"));
});
