// Key-value writes and transactions whose response is lost.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, request as httpRequest } from "node:http";
import { describe, test } from "node:test";
import { Client } from "waggle";
import { transportOf } from "../dist/transport.js";
import { brokerUrls, uniqueName } from "./cluster.js";
import { failure, gate, pop, serve } from "./core-support.js";
import { discover, resolveTo } from "./mock-cluster.js";
import { holdLoop } from "./worker-support.js";

const OUTCOME = "/api/v1/outcome";
const QUIET = { warn: () => {}, error: () => {} };
const written = (value) => ({ body: { results: [{ key: "k", applied: true, value }] } });
const NOT_APPLIED = { status: 204, headers: { "waggle-outcome": "not-applied" }, body: "" };
const cut = (response) => void response.destroy();

/** Starts a broker that loses the first write, and responds to the second with the value 2. */
async function serveLoss(t, lose, outcome) {
  const server = await serve(t, ({ path }, response) => {
    if (path === OUTCOME) {
      return outcome();
    }
    return server.requests.length === 1 ? lose(response) : written(2);
  });
  const ids = () => server.requests.map(({ headers }) => headers["waggle-request-id"]);
  return { ...server, ids, client: new Client({ urls: server.url }) };
}

for (const [name, lose] of Object.entries({
  "a cut connection": cut,
  "a proxy's 504": () => ({ status: 504, body: "timeout" }),
  "a cut commit": () => ({ status: 500, body: { error: "kv_error", reason: "outcome_unknown" } }),
})) {
  test(`after ${name}, a write that was applied gets its stored response`, async (t) => {
    const { client, ids } = await serveLoss(t, lose, () => ({
      ...written(1),
      headers: { "waggle-outcome": "applied" },
    }));
    assert.equal((await client.kv("n").increment("k")).value, 1);
    assert.deepEqual(ids(), Array(2).fill(ids()[0]));
    assert.match(ids()[0], /^[\w-]{16,64}$/);
  });

  test(`after ${name}, a write that was not applied is sent again under a new ID`, async (t) => {
    const { client, ids } = await serveLoss(t, lose, () => NOT_APPLIED);
    assert.equal((await client.kv("n").increment("k")).value, 2);
    assert.deepEqual([ids().length, ids()[1] === ids()[0], ids()[2] === ids()[0]], [3, true, false]);
  });
}

for (const [name, reply] of Object.entries({
  "an old broker's 404": { status: 404, body: { code: "no_such_route" } },
  "a mixed cluster's 409": { status: 409, body: { code: "outcome_unknown" } },
  "a 204 without the header": { status: 204, body: "" },
  "a 200 without the header": written(1),
})) {
  test(`${name} leaves the outcome unknown`, async (t) => {
    const { client, ids } = await serveLoss(t, cut, () => reply);
    await assert.rejects(client.kv("n").increment("k"), { outcomeUnknown: true, message: /lost the response/ });
    assert.equal(ids().length, 2);
  });
}

for (const [name, clock] of Object.entries({ wall: Date, monotonic: performance })) {
  test(`"not applied" is not believed after five minutes of the ${name} clock`, async (t) => {
    const { client } = await serveLoss(t, cut, () => {
      const now = clock.now.bind(clock);
      t.mock.method(clock, "now", () => now() + 300_000);
      return NOT_APPLIED;
    });
    await assert.rejects(client.kv("n").increment("k"), { outcomeUnknown: true });
  });
}

test("a write that is never applied fails with a known outcome", async (t) => {
  const server = await serve(t, ({ path }, response) => (path === OUTCOME ? NOT_APPLIED : cut(response)));
  const error = await failure(new Client({ urls: server.url }).kv("n").increment("k"));
  assert.deepEqual([error.outcomeUnknown, error.retryable, server.requests.length], [false, true, 6]);
  assert.doesNotMatch(error.message, /may have been applied/);
});

test("an abort while the client asks leaves the outcome unknown", async (t) => {
  const caller = new AbortController();
  const { client } = await serveLoss(t, cut, () => caller.abort());
  const increment = client.kv("n").increment("k", 1, { signal: caller.signal });
  await assert.rejects(increment, { code: "aborted", outcomeUnknown: true });
});

test("a transaction that reports an unknown outcome is repeated only if it was not applied", async (t) => {
  const unknown = { body: { success: false, reason: "db_error", cause: "outcome_unknown" } };
  const committed = { body: { success: true, results: [{ type: "push", transactionId: "t" }] } };
  const replies = [unknown, NOT_APPLIED, committed, unknown, { status: 409, body: {} }];
  const server = await serve(t, () => replies.shift());
  const commit = () => new Client({ urls: server.url }).transaction().send("q", 1).commit();

  assert.equal((await commit()).sends[0].status, "queued");
  await assert.rejects(commit(), { outcomeUnknown: true });
  assert.equal(server.requests.length, 5);
});

test("a write leaves a frozen broker through its outcome", { timeout: 60_000 }, async (t) => {
  const frozen = await serve(t, () => {}, { seesProbes: true });
  const good = await serve(t, ({ path }) => (path === OUTCOME ? NOT_APPLIED : written(1)));
  const transport = transportOf(new Client({ urls: [frozen.url, good.url], timeoutMs: 600_000, logger: QUIET }));

  const response = await transport.request({ method: "POST", path: "/api/v1/kv", hasOutcome: true });
  assert.deepEqual([response.url, response.repeated], [good.url, false]);
});

test("a write waits longer for a broker that may be too old to tell its outcome", { timeout: 60_000 }, async (t) => {
  let isFrozen = false;
  const old = await serve(t, () => (isFrozen ? undefined : written(1)), { seesProbes: true });
  const good = await serve(t, () => written(1));
  const transport = transportOf(new Client({ urls: [old.url, good.url], timeoutMs: 600_000, logger: QUIET }));
  const write = () => transport.request({ method: "POST", path: "/api/v1/kv", hasOutcome: true });
  await write();

  isFrozen = true;
  const began = performance.now();
  await assert.rejects(write(), { outcomeUnknown: true });
  assert.ok(performance.now() - began >= 5000);
});

describe("with real brokers", () => {
  /** Starts a proxy of the first broker. `intercept` may return "before" or "after" to reset the connection then. */
  async function startProxy(t, intercept, host = "127.0.0.1", port = 0) {
    const server = createServer(async (request, response) => {
      const resetAt = await intercept(request);
      if (resetAt === "before") {
        request.socket.resetAndDestroy();
        return;
      }

      const headers = { ...request.headers, host: "127.0.0.1" };
      const forwarded = httpRequest(brokerUrls()[0] + request.url, { method: request.method, headers });
      forwarded.on("error", () => response.destroy());
      forwarded.on("response", (reply) => {
        if (resetAt === "after") {
          reply.resume().on("end", () => request.socket.resetAndDestroy());
        } else {
          reply.pipe(response.writeHead(reply.statusCode, reply.headers));
        }
      });
      request.pipe(forwarded);
    });
    await once(server.listen(port, host), "listening");
    t.after(() => server.close().closeAllConnections());
    return server.address().port;
  }

  for (const resetAt of ["before", "after"]) {
    test(`writes are applied once if the connection breaks ${resetAt} the commit`, async (t) => {
      let writes = 0;
      const port = await startProxy(t, ({ url }) => /kv|transaction/.test(url) && writes++ < 1 && resetAt);
      const client = new Client({ urls: `127.0.0.1:${port}` });
      const name = uniqueName();
      assert.equal((await client.kv(name).increment("k")).value, 1);

      writes = 0;
      const { kv, sends } = await client.transaction().send(name, "once").kvIncrement(name, "k").commit();
      assert.deepEqual([kv[0].value, sends[0].status], [2, "queued"]);
      assert.equal((await pop(name, 1)).length, 1);
    });
  }

  for (const [name, routes] of Object.entries({ fetch: 1, "node:http": 3 })) {
    test(`a write succeeds after a held event loop has left many dead connections in ${name}`, async (t) => {
      const POOL = 20;
      const used = new Set();
      const allWaiting = gate();
      let waiting = 0;
      let dead = new Set();

      // Like a NAT gateway, the proxy forgets idle connections without a word, and resets them when they are used.
      const intercept = async ({ socket, url }) => {
        used.add(socket);
        if (url.endsWith("/kv") && ++waiting === POOL) {
          allWaiting.open();
        }
        await (url.endsWith("/kv") && allWaiting.opened);
        return dead.has(socket) && "before";
      };
      const port = await startProxy(t, intercept, "127.0.0.2");
      await startProxy(t, (request) => (dead.size > 0 ? "before" : intercept(request)), "127.0.0.3", port);
      resolveTo(t, routes === 1 ? ["127.0.0.2"] : ["127.0.0.2", "127.0.0.3"]);

      if (name === "fetch") {
        t.mock.method(globalThis, "fetch"); // a client uses it once it is replaced
      }
      const client = new Client({ urls: `mq.test:${port}`, logger: QUIET });
      t.after(() => client.close());
      const transport = await discover(transportOf(client), routes);
      const isFirst = (affinity) => transport.targets({ path: "", affinity })[0].dial !== "127.0.0.3";
      const kv = client.kv(Array.from({ length: 64 }, uniqueName).find(isFirst));
      await Promise.all(Array.from({ length: POOL }, () => kv.increment("k")));

      holdLoop(300);
      dead = new Set(used);
      assert.equal((await kv.increment("k")).value, POOL + 1);
    });
  }
});
