import assert from "node:assert/strict";
import http from "node:http";
import { describe, test } from "node:test";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { Client, ClosedError } from "waggle";
import { LongPoll, PollLimit } from "../dist/long-poll.js";
import { Transport } from "../dist/transport.js";
import { brokerUrls } from "./cluster.js";
import { call, Fixture, gate, holdLoop, until } from "./worker-support.js";

const pollsOf = (f) => f.requests.filter((request) => request.pop?.wait);

/** Waits until the worker's latest poll has outlasted two short ones. New brokers keep polls short for a moment. */
function longPoll(f) {
  return until(async () => {
    const poll = await until(() => pollsOf(f).at(-1));
    await sleep(1100);
    return poll === pollsOf(f).at(-1) && poll;
  });
}

describe("a long poll", { concurrency: true, timeout: 20_000 }, () => {
  for (const delivery of ["key", "message", "partition"]) {
    test(`is an idle worker's only request, and ends through another broker, with ${delivery} delivery`, async (t) => {
      const f = new Fixture(t);
      let ends = 0;
      f.intercept = ({ isEnd, url, init }) => {
        if (isEnd) {
          return ends++ === 0 ? new Response("", { status: 502 }) : fetch(url.replace(...brokerUrls()), init);
        }
      };
      const worker = f.start(assert.fail, { delivery });
      const poll = await longPoll(f);
      assert.equal(
        f.requests.findLast(({ url }) => !url.endsWith("/health/live")),
        poll,
      );

      await worker.stop();
      assert.equal(poll.init.signal.aborted, false, "the grace period has passed");
      await f.pushNumbers(1);
      assert.equal((await f.pop(delivery))[0].deliveryAttempt, 1);
    });

    test(`gets the jobs of a resumed group with ${delivery} delivery`, async (t) => {
      const f = new Fixture(t);
      await f.pushNumbers(1);
      await call("PUT", f.groupPath, { delivery, paused: true, subscriptionMode: "all" });
      const started = gate();
      f.start(started.open, { delivery });
      await longPoll(f);

      await call("PUT", f.groupPath, { paused: false });
      await started;
    });
  }

  test("stays short at a broker that does not know it", async (t) => {
    const f = new Fixture(t);
    f.intercept = ({ isEnd, url, init }) =>
      isEnd ? new Response("", { status: 404 }) : fetch(url, { ...init, headers: { accept: init.headers.accept } });
    const worker = f.start(assert.fail, { leaseMs: 1000 });
    await until(() => pollsOf(f).length >= 3);
    await worker.stop();

    assert.equal(pollsOf(f).at(-1).init.signal.aborted, false);
    assert.deepEqual(f.logs, []);
  });

  for (const [name, renewals] of [
    ["does not count against its lease", 0],
    ["that reports no wait has its lease renewed before a job starts", 1],
  ]) {
    test(name, async (t) => {
      const f = new Fixture(t);
      f.intercept = async (request) => {
        if (renewals > 0 && request.pop?.wait) {
          const { body, status, headers } = await request.forward();
          return new Response(body, { status, headers: [...headers].filter(([name]) => name !== "waggle-waited") });
        }
      };
      const counted = gate();
      const countRenewals = () => counted.open(f.requests.filter((request) => request.isRenewal).length);
      f.start(() => (renewals > 0 ? countRenewals() : sleep(20).then(countRenewals)), { leaseMs: 3000 });
      await longPoll(f);
      await sleep(1000);
      await f.pushNumbers(1);

      assert.equal(await counted, renewals);
      assert.deepEqual(f.logs, []);
    });
  }

  test("whose response is delayed beyond its lease starts no job", async (t) => {
    const f = new Fixture(t);
    f.intercept = async (request) => {
      if (request === pollsOf(f)[0]) {
        await f.pushNumbers(1);
        return sleep(1200, await request.forward());
      }
    };
    f.start(() => {}, { leaseMs: 1000 });
    await until(() => f.acks.length > 0);

    assert.equal(f.acks[0].status, "retry");
  });

  test("names the filter that the worker knows", async (t) => {
    const f = new Fixture(t);
    f.start(assert.fail, { topics: ["a"] });
    assert.ok((await longPoll(f)).init.headers["waggle-filter-version"]);
  });

  test("ends when the client is closed", async (t) => {
    const f = new Fixture(t);
    const running = f.worker(assert.fail).run();
    await longPoll(f);
    await f.client.close();
    await assert.rejects(running, ClosedError);
  });
});

test("the standby thread ends a long poll while the event loop is held", async (t) => {
  const f = new Fixture(t);
  f.client = new Client({ urls: brokerUrls()[0] });
  const { mock } = t.mock.method(http, "request");
  const polls = () => mock.calls.filter(({ arguments: [{ path }] }) => path.includes("wait=true")).length;
  f.start(assert.fail);
  await until(polls);

  await until(async () => {
    holdLoop(800);
    await sleep(100);
    return polls() > 1;
  });
});

describe("with a fake clock", () => {
  /** Returns a network on which a request hangs unless `respond` returns something. */
  function simulate(t, respond) {
    let now = 0;
    t.mock.timers.enable({ apis: ["setTimeout", "setInterval"] });
    t.mock.method(performance, "now", () => now);

    const requests = [];
    const fetch = async (url, { headers, signal }) => {
      const path = new URL(url).pathname;
      requests.push({ path, headers });
      return respond(path) ?? new Promise((_, reject) => signal.addEventListener("abort", reject));
    };
    const pop = { method: "GET", path: "/pop", repeatable: true, onLongPoll: () => () => {} };

    return {
      sent: (pattern) => requests.filter(({ path }) => pattern.test(path)).map(({ headers }) => headers),
      connect: (options) => new Transport({ urls: "127.0.0.1:1", fetch, ...options }),
      poll: (transport, options) => transport.request({ ...pop, rounds: 1, ...options }).catch((error) => error),
      async advance(ms) {
        await nextTurn();
        for (const end = now + ms; now < end; await nextTurn()) {
          now += 50;
          t.mock.timers.tick(50);
        }
      },
      skip(ms) {
        now += ms;
      },
    };
  }

  for (const [name, probe, isEnded, isGivenUp] of [
    ["a healthy broker", () => new Response("", { headers: { "waggle-long-waits": "true" } }), false, false],
    ["a proxy without the route", () => new Response("", { status: 404 }), true, true],
    ["a refused connection", () => Promise.reject(new Error("refused")), true, true],
    ["a frozen broker", () => undefined, false, true],
    ["a frozen broker's peer", () => new Response(), true, true],
  ]) {
    test(`clients share their probes of ${name}`, async (t) => {
      const network = simulate(t, (path) => (path === "/pop" ? undefined : probe()));
      for (let client = 0; client < 3; client++) {
        void network.poll(network.connect(), { rounds: 2 });
      }
      await network.advance(10_000);

      assert.equal(network.sent(/live/).length, 2);
      assert.equal(network.sent(/end$/).length > 0, isEnded);
      assert.equal(network.sent(/pop$/).length, isGivenUp ? 6 : 3);
    });
  }

  test("doubt ends only an old poll, with its own token, and waits for its response", async (t) => {
    const response = gate();
    const network = simulate(t, (path) => (path === "/pop" ? response : new Response("", { status: 401 })));
    let tokens = 0;
    const old = network.poll(network.connect({ token: () => `old${tokens++}` }));
    await network.advance(2000);
    void network.poll(network.connect({ token: "young" }));
    await network.advance(4000);
    response.open(new Response(null, { status: 204 }));

    assert.equal((await old).status, 204);
    assert.deepEqual(new Set(network.sent(/end$/).map((headers) => headers.authorization)), new Set(["Bearer old0"]));
  });

  test("a lease counts from the reported wait, but not from the future", (t) => {
    const network = simulate(t, assert.fail);
    network.skip(100);
    const poll = new LongPoll(new PollLimit(), assert.fail);
    network.skip(900);

    const leasedAt = (waited) => poll.leasedAt(new Headers({ "waggle-waited": waited }));
    assert.deepEqual(["300", "5000", "", "-5", "1e2", "1, 2"].map(leasedAt), [400, 1000, 100, 100, 100, 100]);
  });

  for (const [ageMs, waitMs] of [
    [4000, 25_000],
    [9000, 4500],
    [13_000, 25_000],
  ]) {
    test(`after failures at ages up to 10 s, a later one at ${ageMs} ms leaves polls of ${waitMs} ms`, (t) => {
      const network = simulate(t, assert.fail);
      const limit = new PollLimit();
      network.skip(10_000);
      for (const sentAt of [6000, 0, 0, 6000]) {
        limit.suspectCutOff(sentAt);
      }
      assert.equal(limit.waitMs, 25_000);

      network.skip(ageMs);
      limit.suspectCutOff(10_000);
      assert.equal(limit.waitMs, waitMs);
    });
  }

  const after4s = (settle) => new Promise((resolve) => setTimeout(resolve, 4000)).then(settle);
  for (const [name, respond, failures, waitMs] of [
    ["a proxy's timeout", () => after4s(() => new Response("", { status: 504 })), 2, "2000"],
    ["the timeout of a fetch function", () => after4s(() => Promise.reject(new Error("timeout"))), 2, "2000"],
    ["a full pool of connections", () => undefined, 1, "0"],
  ]) {
    test(`${name} shortens the polls for a while`, async (t) => {
      const network = simulate(t, respond);
      const transport = network.connect();
      for (let failure = 0; failure < failures; failure++) {
        void network.poll(transport);
        await network.advance(10_000);
      }
      void network.poll(transport);
      await nextTurn();
      network.skip(600_000);
      void network.poll(transport);
      await nextTurn();

      const waits = network.sent(/pop/).map((headers) => headers["waggle-wait-timeout"]);
      assert.deepEqual(waits, [...Array(failures).fill("25000"), waitMs, "25000"]);
    });
  }
});
