import assert from "node:assert/strict";
import { test } from "node:test";
import { InvalidRequestError, PreconditionError, TooLargeError } from "waggle";
import { App } from "waggle/tasks";
import { TaskTester } from "waggle/testing";
import { uniqueName } from "./cluster.js";
import { realClient, seeded, serve } from "./core-support.js";

const namespace = () => realClient().kv(uniqueName());

test("a value is stored, read and deleted", async () => {
  const kv = namespace();
  const written = await kv.put("../a b", { id: 2n ** 64n }, { ttlMs: 60_001 });

  const entry = await kv.get("../a b");
  assert.deepEqual([entry.value, entry.version], [{ id: 2n ** 64n }, written.version]);
  assert.equal(Math.round((entry.expiresAt - entry.updatedAt) / 1000), 61);

  assert.equal((await kv.delete("../a b")).applied, true);
  assert.equal(await kv.get("../a b"), undefined);
  await kv.put("null", null);
  assert.equal((await kv.get("null")).value, null);
});

test("conditional writes check the version", async () => {
  const kv = namespace();
  const { version } = await kv.putIfAbsent("k", 1);

  assert.deepEqual(await kv.putIfAbsent("k", 2), { key: "k", applied: false, reason: "exists", value: 1, version });
  assert.equal((await kv.put("k", 3, { ifVersion: version })).applied, true);
  assert.equal((await kv.put("k", 4, { ifVersion: version })).reason, "version");
  await assert.rejects(kv.delete("k", { ifVersion: version, required: true }), PreconditionError);
  assert.equal((await kv.get("k")).value, 3);
});

test("increments are exact and bounded", async () => {
  const kv = namespace();
  await kv.increment("n", 2n ** 53n);

  assert.equal((await kv.increment("n")).value, 2n ** 53n + 1n);
  assert.equal((await kv.increment("n", 1, { max: 2n ** 53n + 1n })).reason, "limit");
});

test("getMany reads past the broker's response limit", async () => {
  const [client, name] = [realClient(), uniqueName()];
  const keys = Array.from({ length: 70 }, (_, n) => `k${n}`);
  await Promise.all(keys.map((key) => client.kv(name).put(key, "x".repeat(65_000))));

  const entries = await client.kv(name).getMany([...keys, "none", "k0"]);
  assert.deepEqual([...entries.keys()].sort(), keys.sort());
  assert.equal((await client.kv(name).getMany([])).size, 0);
});

test("list pages through a prefix", async () => {
  const kv = namespace();
  await Promise.all(["a1", "a2", "a3", "b"].map((key) => kv.put(key, key)));

  const first = await kv.list({ prefix: "a", limit: 2 });
  const second = await kv.list({ prefix: "a", limit: 2, after: first.nextAfter });
  assert.deepEqual(
    [...first.items, ...second.items].map((row) => row.value),
    ["a1", "a2", "a3"],
  );
  assert.equal(second.nextAfter, undefined);
  assert.equal((await kv.list()).items.length, 4);
});

test("bad writes are refused with typed errors", async () => {
  const kv = namespace();
  await assert.rejects(kv.put("k", undefined), InvalidRequestError);
  await assert.rejects(kv.put("k", 1, { ttl: 5 }), InvalidRequestError);
  await assert.rejects(kv.put("k", 1, { ttlMs: 0 }), InvalidRequestError);
  await assert.rejects(kv.put("k", "x".repeat(70_000)), TooLargeError);
  await assert.rejects(realClient().kv("Not Valid").get("k"), { name: "InvalidRequestError", code: "kv_bad_request" });
});

test("the store of a TaskTester responds to random operations as a broker does", async () => {
  const random = seeded(1);
  const pick = (...choices) => choices[random(choices.length)];
  const stores = [namespace(), new TaskTester(new App("shop")).kv("a")];
  const withoutVersions = (name, value) => {
    const isOpaque = ["version", "expiresAt", "updatedAt"].includes(name);
    return isOpaque ? Boolean(value) : typeof value === "bigint" ? `${value}n` : value;
  };

  for (let step = 0; step < 400; step++) {
    const key = pick("a", "ab", "b");
    const value = pick(1, 0.1, 2n ** 60n, "text", null, { a: [1] });
    const [required, ttlMs, version] = [pick(true, false), pick(undefined, 600_000), pick(undefined, 0, 1e15, "own")];
    const [delta, min, max] = [pick(1, -2), pick(undefined, 0), pick(undefined, 2)];
    const call = pick(
      (kv) => kv.get(key),
      async (kv) => [...(await kv.getMany(["a", "b"])).values()],
      (kv) => kv.list({ prefix: "a", limit: 1, after: required ? "a" : undefined }),
      (kv, ifVersion) => kv.put(key, value, { ifVersion, required, ttlMs }),
      (kv) => kv.putIfAbsent(key, value, { required }),
      (kv) => kv.increment(key, delta, { min, max, required, ttlMs }),
      (kv, ifVersion) => kv.delete(key, { ifVersion, required }),
    );

    const outcomes = [];
    for (const kv of stores) {
      const ifVersion = version === "own" ? (await kv.get(key))?.version : version;
      const outcome = await call(kv, ifVersion).catch((error) => [error.name, error.failed]);
      outcomes.push(JSON.stringify(outcome, withoutVersions));
    }
    assert.equal(outcomes[1], outcomes[0], `step ${step}, version ${version}: ${call}`);
  }

  for (const kv of stores) {
    await assert.rejects(kv.put("k", "x".repeat(70_000)), TooLargeError);
    await assert.rejects(kv.get("k".repeat(513)), InvalidRequestError);
  }
});

test("list leaves out expired keys", async (t) => {
  const server = await serve(t, () => ({ body: { rows: [{ key: "k", expired: true }], nextAfter: "k" } }));
  assert.deepEqual(await realClient({ urls: server.url }).kv("a").list(), { items: [], nextAfter: "k" });
});
