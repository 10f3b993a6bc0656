// The rules of discovery and failover, on a simulated clock and network.
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { configuredEndpoints } from "../dist/routes/endpoint.js";
import { RouteTable } from "../dist/routes/table.js";

const [A, B, C, D, E] = [1, 2, 3, 4, 5].map((n) => `http://10.0.0.${n}:6632`);
const NAME = "http://mq.test:6632";
const ROUND_TRIP_MS = 10;

/** Drives a table against brokers whose fields a test changes. A broker's `mode` is "ok", "frozen" or "dead". */
class Simulation {
  now = 0;
  /** What the table has asked for, each with `at` and `url`. */
  probes = [];
  lists = [];
  lines = [];
  lookups = 0;
  /** The addresses of every name. */
  addresses = [];
  /** The broker that a URL leads to, if it is not its own. */
  aliases = {};
  #events = [];

  constructor(urls, members = urls, discovers = true) {
    this.table = new RouteTable(configuredEndpoints(urls), discovers);
    this.brokers = {};
    for (const url of members) {
      this.start(url);
    }
  }

  start(url, fields = {}) {
    const defaults = { id: `${url}#1`, proof: url, mode: "ok", ready: true, listed: true, delayMs: ROUND_TRIP_MS };
    this.brokers[url] = { url, ...defaults, isDirect: true, hasDiscovery: true, ...fields };
  }

  route(url) {
    return this.table.routes.find((route) => route.endpoint.url === url);
  }

  order(preference = {}) {
    return this.table.rank(preference, this.now).map((route) => route.endpoint.url);
  }

  /** Has the first request succeed, and lets the table settle. */
  begin(ms = 2000) {
    this.respond(this.order()[0]);
    return this.run(ms);
  }

  respond(url) {
    this.table.noteResponse(this.route(url), this.#signals(this.#brokerOf(this.route(url))), this.now);
  }

  fail(url, isResponding = false) {
    this.table.noteFailure(this.route(url), "why", isResponding, this.now);
  }

  /** Returns a request that waits. It gets `leftAfter` when it is abandoned. */
  wait(url, patienceMs = 0) {
    const sentAt = this.now;
    const abandon = () => Object.assign(waiter, { leftAfter: this.now - sentAt });
    const waiter = { patientUntil: sentAt + patienceMs, abandon };
    this.table.beginWait(this.route(url), waiter, sentAt);
    return waiter;
  }

  /** Returns the times of a route's probes, counted from `since`. */
  probesOf(url, since = 0) {
    return this.probes.filter((probe) => probe.url === url && probe.at >= since).map(({ at }) => at - since);
  }

  run(ms) {
    const end = this.now + ms;
    for (let steps = 0; ; steps++) {
      assert.ok(steps < 100_000, "the table spins");
      this.#events.sort((a, b) => a.at - b.at);
      const eventAt = this.#events[0]?.at ?? Number.POSITIVE_INFINITY;
      const nextAt = Math.max(Math.min(eventAt, this.table.wakeAt), this.now);
      if (nextAt > end) {
        this.now = end;
        return this;
      }

      this.now = nextAt;
      if (eventAt <= nextAt) {
        this.#events.shift().run();
      } else {
        this.#perform(this.table.poll(this.now));
      }
    }
  }

  #perform({ probes, list, lookups, abandoned, lines }) {
    for (const probe of probes) {
      this.#send(this.probes, probe.route, (broker) => {
        const answer = broker && { ...this.#signals(broker), isUnready: broker.isUnready, proof: broker.proof };
        this.table.endProbe(probe, answer && { ...answer, brokerId: broker.id }, this.now);
      });
    }
    if (list !== undefined) {
      this.#send(this.lists, list, (broker, mode) =>
        this.table.endList(list, this.#reply(list, broker, mode), this.now),
      );
    }
    for (const route of lookups) {
      this.lookups++;
      const addresses = this.addresses.map((address) => ({ address, family: address.includes(":") ? 6 : 4 }));
      this.table.endLookup(route, addresses, this.now);
    }
    for (const waiter of abandoned) {
      waiter.abandon();
    }
    this.lines.push(...lines.map(({ url, reason }) => `${reason === undefined ? "up" : "down"} ${url}`));
  }

  #send(log, route, finish) {
    log.push({ at: this.now, url: route.endpoint.url });
    const broker = this.#brokerOf(route);
    const mode = broker?.mode ?? "dead";
    const delayMs = { ok: broker?.delayMs, dead: 0, frozen: 3000 }[mode];
    this.#events.push({ at: this.now + delayMs, run: () => finish(mode === "ok" ? broker : undefined, mode) });
  }

  #reply(route, broker, mode) {
    if (broker === undefined) {
      return { kind: mode === "dead" ? "unreachable" : "lost" };
    }

    const signals = this.#signals(broker);
    this.table.noteResponse(route, signals, this.now);
    if (broker.refusesList) {
      return { kind: "refused" };
    }

    const entryOf = ({ url, id, listedId = id, ready }) => ({ url, id: listedId, ready, challenge: "c", proof: url });
    const members = new Map(this.#listed().map((member) => [member.url, entryOf(member)]));
    const list = broker.hasEmptyList ? undefined : { self: { ...entryOf(broker), id: broker.id }, members };
    return { kind: "list", list, isDirect: broker.isDirect, version: signals.version };
  }

  #listed() {
    return Object.values(this.brokers).filter((broker) => broker.listed);
  }

  #signals(broker) {
    const version = JSON.stringify(this.#listed().map(({ id, listedId = id, ready }) => [listedId, ready]));
    return { version: broker.hasDiscovery ? version : undefined, receiver: broker.id };
  }

  #brokerOf({ endpoint }) {
    return this.brokers[this.aliases[endpoint.url] ?? (endpoint.dial ? `http://${endpoint.dial}:6632` : endpoint.url)];
  }
}

/** Returns a settled client of three brokers that were started without discovery. */
function withoutDiscovery(urls = [A, B, C]) {
  return new Simulation(urls, urls, false).begin(0);
}

describe("discovery", () => {
  test("one URL leads to all brokers, which get requests only after their probes", () => {
    const s = new Simulation([A], [A, B, C]).begin(ROUND_TRIP_MS);
    assert.deepEqual([s.table.routes.length, s.order()], [3, [A]]);
    assert.deepEqual(s.run(ROUND_TRIP_MS).order(), [A, B, C]);
    assert.deepEqual(s.lines, []);
  });

  for (const [name, fields] of [
    ["another program", { proof: "wrong" }],
    ["a broker of a copy of the database", { id: "other", listedId: "listed" }],
    ["an unreachable address", { mode: "frozen" }],
    ["a broker that is not ready", { isUnready: true }],
  ]) {
    test(`${name} gets no request and causes no log line`, () => {
      const s = new Simulation([A]);
      s.start(B, fields);
      assert.deepEqual([s.begin(100_000).order(), s.lines, s.table.hasSeveral], [[A], [], false]);
      assert.ok(s.lists.every(({ url }) => url === A));
    });
  }

  for (const [name, urls, fields, discovers, lists] of [
    ["a route through a proxy", [A], { isDirect: false }, true, [0, 300_010]],
    [
      "an empty list",
      [A],
      { hasEmptyList: true },
      true,
      [0, 1010, 3020, 7030, 15_040, 31_050, 63_060, 127_070, 255_080],
    ],
    ["a broker without the header", [A], { hasDiscovery: false }, true, []],
    ["a URL with a path", [`${A}/mq`], {}, true, []],
    ["a client without discovery", [A], {}, false, []],
  ]) {
    test(`${name} gives no routes and few requests`, () => {
      const s = new Simulation(urls, [B], discovers);
      s.start(A, fields);
      s.aliases[`${A}/mq`] = A;
      s.begin(400_000);
      assert.deepEqual([s.table.routes.length, s.lists.map(({ at }) => at), s.probes], [1, lists, []]);
    });
  }

  test("a refused request for the list is repeated at least every 30 s, and is no failure", () => {
    const s = new Simulation([A, B]);
    s.brokers[A].refusesList = true;
    s.begin(100_000);
    assert.deepEqual([s.lists.at(-1).at - s.lists.at(-2).at, s.lines], [30_000 + ROUND_TRIP_MS, []]);
  });

  test("an idle client asks one route every 5 s, and probes none", () => {
    const s = new Simulation([A], [A, B, C]).begin();
    const [lists, probes] = [s.lists.length, s.probes.length];
    s.run(60_000);
    assert.deepEqual([s.lists.length - lists, s.probes.length - probes, s.order()], [12, 0, [A, B, C]]);
  });

  test("a header that keeps changing causes four requests a second", () => {
    const s = new Simulation([A]).begin();
    const before = s.lists.length;
    for (let change = 0; change < 99; change++) {
      s.brokers[A].id = `id${change}`;
      s.respond(A);
      s.run(10);
    }
    assert.equal(s.lists.length - before, 4);
  });

  test("an idle client follows the replacement of every broker, and drops the old ones after ten minutes", () => {
    const s = new Simulation([A], [A, B]).begin();
    for (const [old, added] of [
      [A, C],
      [B, D],
    ]) {
      s.start(added);
      s.run(6000);
      Object.assign(s.brokers[old], { mode: "dead", listed: false });
      s.run(12_000);
    }

    assert.deepEqual(s.order(), [C, D, A]);
    assert.deepEqual(s.lines, [`down ${A}`, `down ${B}`]);
    assert.ok(s.run(580_000).route(B));
    assert.deepEqual([s.run(20_000).route(B), s.order()], [undefined, [C, D, A]]);
  });

  for (const [name, fields, order] of [
    ["a draining broker goes down", { ready: false, isUnready: true }, [A, C, B]],
    ["a dead broker goes down", { listed: false, mode: "dead" }, [A, C]],
    ["a broker that only its peers miss stays up", { ready: false }, [A, B, C]],
    ["an unlisted broker that answers stays up", { listed: false }, [A, B, C]],
    ["a restarted broker is proved again", { id: "new" }, [A, B, C]],
  ]) {
    test(`after a hint, ${name}`, () => {
      const s = new Simulation([A], [A, B, C]).begin();
      Object.assign(s.brokers[B], fields);
      s.respond(A);
      assert.deepEqual(s.run(1100).order(), order);
      assert.ok(s.probesOf(B, 2000).length > 0);
      assert.equal(s.route(B).brokerId, s.brokers[B].id);
    });
  }

  test("a broker that returns to the list is probed at once", () => {
    const s = new Simulation([A], [A, B]).begin();
    Object.assign(s.brokers[B], { mode: "dead", listed: false });
    s.run(100_000).start(B, { id: "new" });
    s.respond(A);
    assert.deepEqual(s.run(300).lines, [`down ${B}`, `up ${B}`]);
  });

  test("a lapsed proof keeps requests away until a silent probe has renewed it", () => {
    const s = new Simulation([A], [A, B]).begin();
    s.now += 15_000;
    assert.deepEqual(s.order(), [A]);

    s.respond(B);
    assert.deepEqual(s.order(), [A], "a response is no proof");
    assert.deepEqual([s.run(ROUND_TRIP_MS).order(), s.lines], [[A, B], []]);
  });

  test("only a response that names its broker renews a proof", () => {
    const s = new Simulation([A], [A, B]).begin();
    for (let step = 0; step < 3; step++) {
      s.now += 10_000;
      s.respond(B);
    }
    assert.deepEqual(s.order(), [A, B]);

    s.table.noteResponse(s.route(B), {}, s.now);
    assert.deepEqual(s.order(), [A]);
  });

  test("a learned route that has failed to respond is no last resort", () => {
    const s = new Simulation([A], [A, B, C]).begin();
    s.fail(B);
    s.fail(C, true);
    assert.deepEqual(s.order(), [A, C]);
  });

  test("a learned route's list counts only if it is from the proved broker", () => {
    const s = new Simulation([A], [A, B]).begin();
    const self = { id: "other", url: C, ready: true, challenge: "c", proof: C };
    s.table.endList(s.route(B), { kind: "list", list: { self, members: new Map([[C, self]]) } }, s.now);
    assert.equal(s.route(C), undefined);
  });

  test("if no route is up, the proof alone counts", () => {
    const s = new Simulation([A], [A, B]).begin();
    s.brokers[A].mode = "dead";
    s.brokers[B].id = "restarted";
    s.fail(A);
    s.fail(B);
    s.order();
    assert.deepEqual([s.run(ROUND_TRIP_MS).order(), s.route(B).brokerId], [[B, A], "restarted"]);
  });

  test("a direct route stands for its broker while it is up", () => {
    const s = new Simulation([NAME, "http://other.test:1"], [A, B]);
    s.aliases = { [NAME]: A, "http://other.test:1": B };
    assert.deepEqual(s.begin().order(), [NAME, "http://other.test:1"]);

    s.aliases[NAME] = "nowhere";
    s.fail(NAME);
    assert.deepEqual(s.run(100).order(), ["http://other.test:1", A, NAME]);
  });

  test("a silent broker takes down all of its routes", () => {
    const s = new Simulation([NAME, A, B], [A, B]);
    s.aliases[NAME] = A;
    s.begin().brokers[A].mode = "frozen";
    s.wait(NAME);
    assert.deepEqual(s.run(1800).order(), [B, NAME, A]);
  });

  test("there are at most 128 routes besides the URLs, and gone brokers make room", () => {
    const many = Array.from({ length: 200 }, (_, n) => `http://10.1.0.${n}:6632`);
    const s = new Simulation([A], [A, ...many]).begin(100);
    assert.equal(s.table.routes.length, 129);

    Object.assign(s.brokers[many[0]], { mode: "dead", listed: false });
    s.respond(A);
    s.run(7000);
    assert.deepEqual([s.table.routes.length, s.route(many[0]), s.route(many[128])?.state], [129, undefined, "up"]);
  });

  test("stopping it leaves only the URLs", () => {
    const s = new Simulation([A], [A, B]).begin();
    const lists = s.lists.length;
    s.table.stopDiscovery();
    assert.deepEqual([s.order(), s.run(60_000).lists.length], [[A], lists]);
  });
});

describe("a name", () => {
  const at = (n) => `${NAME} (10.0.0.${n})`;

  for (const [name, addresses, discovers, order] of [
    ["with several addresses is split", ["10.0.0.1", "10.0.0.2"], true, [at(1), at(2), E, NAME]],
    ["with one address of each family is not", ["10.0.0.1", "::1"], true, [NAME, E]],
    ["is not split without discovery", ["10.0.0.1", "10.0.0.2"], false, [NAME, E]],
    ["whose addresses do not answer stays in use", ["10.0.0.8", "10.0.0.9"], true, [NAME, E]],
  ]) {
    test(name, () => {
      const s = new Simulation([NAME, E], [], discovers);
      for (const url of [A, B, E]) {
        s.start(url, { hasDiscovery: false });
      }
      Object.assign(s, { addresses, aliases: { [NAME]: A } });
      assert.deepEqual(s.begin().order(), order);
    });
  }

  test("is looked up every 30 s, and a failure keeps its addresses", () => {
    const s = new Simulation([NAME], [A, B, C]);
    Object.assign(s, { addresses: ["10.0.0.1", "10.0.0.2"], aliases: { [NAME]: A } });
    assert.deepEqual(s.begin().order(), [at(1), at(2), C, NAME]);

    s.addresses = [];
    assert.deepEqual(s.run(30_000).order(), [at(1), at(2), C, NAME]);

    s.addresses = ["10.0.0.3", "10.0.0.2"];
    assert.deepEqual([s.run(30_000).order(), s.lookups, s.lines], [[at(2), at(3), A, NAME], 3, []]);
  });
});

describe("the order of routes", () => {
  const queues = Array.from({ length: 300 }, (_, n) => ({ affinity: `queue-${n}` }));

  test("a new broker takes its share of the queues, and only from others to itself", () => {
    const s = new Simulation([A], [A, B]).begin();
    const before = queues.map((queue) => s.order(queue)[0]);
    s.start(C);
    s.run(6000);

    const moved = queues.map((queue) => s.order(queue)[0]).filter((url, n) => url !== before[n]);
    assert.deepEqual(new Set(moved), new Set([C]));
    assert.ok(moved.length > 70 && moved.length < 130, String(moved.length));
  });

  test("clients with different URLs choose the same broker", () => {
    const named = new Simulation([NAME], [A, B]);
    named.aliases[NAME] = A;
    const choices = (s) => queues.map((queue) => s.order(queue)[0].replace(NAME, A));
    assert.deepEqual(choices(named.begin()), choices(new Simulation([B], [A, B]).begin()));
  });

  for (const [name, preference, order] of [
    ["routes that are up, then responding, then silent", {}, [C, D, B, A]],
    ["a preferred route is first", { preferUrl: D }, [D, C, B, A]],
    ["even if it is down and responds, as while it spools", { preferUrl: B }, [B, C, D, A]],
    ["but not if it is silent", { preferUrl: A }, [C, D, B, A]],
    ["a pinned request has one route", { preferUrl: A, onlyPreferred: true }, [A]],
    ["or none", { preferUrl: E, onlyPreferred: true }, []],
  ]) {
    test(name, () => {
      const s = withoutDiscovery([A, B, C, D]);
      s.fail(A);
      s.fail(B, true);
      assert.deepEqual(s.order(preference), order);
    });
  }
});

describe("probes", () => {
  for (const [name, url, isResponding, times] of [
    ["begin after 1 s and slow down to 5 s", A, false, [1000, 3000, 7000, 12_000, 17_000, 22_000]],
    ["begin after 5 s after a server error", A, true, [5000, 10_000, 15_000, 20_000, 25_000, 30_000]],
    ["slow down to 30 s for an address that was never reached", B, false, [1000, 3000, 7000, 15_000, 31_000, 61_000]],
  ]) {
    test(name, () => {
      const s = withoutDiscovery();
      s.brokers[url].mode = "dead";
      s.fail(url, isResponding);
      assert.deepEqual(s.run(70_000).probesOf(url).slice(0, 6), times);

      s.brokers[url].mode = "ok";
      assert.deepEqual(
        [s.run(31_000).order(), s.lines],
        [
          [A, B, C],
          [`down ${url}`, `up ${url}`],
        ],
      );
    });
  }

  test("alone bring a route up, unless they say that it is not ready", () => {
    const s = withoutDiscovery();
    s.brokers[A].isUnready = true;
    s.fail(A);
    s.respond(A);
    assert.deepEqual(s.run(20_000).order(), [B, C, A]);
  });

  test("from before a failure bring no route up", () => {
    const s = withoutDiscovery();
    const probe = s.table.beginProbe(s.route(A), 0);
    s.run(1).fail(A);
    s.table.endProbe(probe, {}, 2);
    assert.deepEqual(s.order(), [B, C, A]);
  });

  test("go on after one whose end is never reported", () => {
    const s = withoutDiscovery();
    s.fail(A);
    s.table.beginProbe(s.route(A), 0);
    assert.deepEqual([s.run(31_000).probesOf(A), s.order()], [[30_000], [A, B, C]]);
  });

  test("take no route down that may lead to a load balancer", () => {
    const s = withoutDiscovery();
    s.brokers[A].isUnready = true;
    s.wait(A);
    assert.deepEqual(s.run(3000).order(), [A, B, C]);
  });

  test("are all due every 200 ms while requests find no route up", () => {
    const s = withoutDiscovery([A, B]);
    for (const url of [A, B]) {
      s.brokers[url].mode = "dead";
      s.fail(url);
    }
    while (s.now < 500) {
      s.order();
      s.run(50);
    }
    assert.deepEqual([s.probesOf(A), s.probesOf(B)], Array(2).fill([0, 200, 400]));
  });

  test("spare a route with a server error for 5 s, and none revives it before", () => {
    const s = withoutDiscovery([A, B]);
    s.fail(A, true);
    s.fail(B, true);
    s.order();
    assert.deepEqual(s.run(500).probes, []);

    s.wait(A);
    assert.deepEqual(s.run(4400).lines, [`down ${A}`, `down ${B}`]);
    assert.ok(s.probesOf(A).length > 0);
    assert.deepEqual(s.run(200).lines.slice(2), [`up ${A}`, `up ${B}`]);
  });

  test("are not sent, and nothing is logged, with one route that knows no discovery", () => {
    const s = withoutDiscovery([A]);
    s.fail(A);
    const waiter = s.wait(A);
    assert.deepEqual([s.order(), s.run(60_000).probes, s.lines, waiter.leftAfter], [[A], [], [], undefined]);
    assert.equal(s.table.needsProbeFirst(s.route(A), s.now), false);
  });

  test("precede an unrepeatable request after 5 s without a response", () => {
    const s = withoutDiscovery();
    const needs = (now) => s.table.needsProbeFirst(s.route(A), now);
    assert.deepEqual([5000, 5001].map(needs), [false, true]);
  });

  test("of a route that keeps failing do not flood the log", () => {
    const s = withoutDiscovery([A, B]);
    s.brokers[B].mode = "dead";
    while (s.now < 9000) {
      s.fail(A, true);
      s.fail(B);
      s.order();
      s.run(200);
    }
    assert.equal(s.lines.filter((line) => line === `down ${A}`).length, 2);
  });
});

describe("silence", () => {
  const FROZEN = { mode: "frozen" };

  for (const [name, brokers, patienceMs, leftAfter] of [
    ["a frozen broker is left after 1.7 s", [FROZEN, {}], 0, 1710],
    ["so is one that refuses probes", [{ mode: "dead" }, {}], 0, 1710],
    ["an unrepeatable request waits 5 s", [FROZEN, {}], 5000, 5000],
    ["a slow answer of another route gives three times as long", [FROZEN, { delayMs: 400 }], 0, 2800],
    ["a slow database is waited for", [{}, {}], 0, undefined],
    ["so is a full link", [{ delayMs: 2500 }, { delayMs: 900 }], 0, undefined],
    ["there is no verdict if no route answers", [FROZEN, FROZEN], 0, undefined],
  ]) {
    test(name, () => {
      const s = withoutDiscovery([A, B]);
      Object.assign(s.brokers[A], brokers[0]);
      Object.assign(s.brokers[B], brokers[1]);
      const waiter = s.wait(A, patienceMs);
      s.run(30_000);
      assert.deepEqual([waiter.leftAfter, s.lines], [leftAfter, leftAfter ? [`down ${A}`] : []]);
    });
  }

  test("all waiting requests share one check, which probes three other routes", () => {
    const s = withoutDiscovery([A, B, C, D, E]);
    s.brokers[A].mode = "frozen";
    const waiters = [s.wait(A), s.run(600).wait(A), s.run(1000).wait(A)];
    s.run(200);

    assert.deepEqual(
      waiters.map(({ leftAfter }) => leftAfter),
      [1710, 1110, 110],
    );
    assert.deepEqual([s.probesOf(A), s.probes.length], [[700, 1200], 5]);
  });

  test("requests that get responses cause no probe, also after a long pause", () => {
    const s = withoutDiscovery().run(60_000);
    s.wait(A);
    for (let response = 0; response < 20; response++) {
      s.run(690).respond(A);
    }
    assert.deepEqual(s.probes, []);
  });

  for (const [name, afterMs, patienceMs] of [
    ["any response ends a check", 1700, 0],
    ["a response takes the verdict back for a patient request", 4900, 5000],
  ]) {
    test(name, () => {
      const s = withoutDiscovery();
      s.brokers[A].mode = "frozen";
      const waiter = s.wait(A, patienceMs);
      s.run(afterMs).respond(A);
      s.run(1000);
      assert.equal(waiter.leftAfter, undefined);
    });
  }

  test("a held event loop does not count", () => {
    const s = withoutDiscovery();
    s.brokers[A].mode = "frozen";
    const waiter = s.wait(A);
    s.run(1300);
    s.now += 1000;
    s.table.noteHeld(1000, s.now);
    s.run(1000);
    assert.equal(waiter.leftAfter, 2710);
  });

  test("a caller's deadline begins a check", () => {
    const s = withoutDiscovery();
    s.brokers[A].mode = "frozen";
    s.table.suspect(s.route(A), 0);
    assert.deepEqual(s.run(1010).order(), [B, C, A]);
  });

  test("a request on a last resort moves when another route returns", () => {
    const s = withoutDiscovery([A, B]);
    s.brokers[A].mode = "frozen";
    s.fail(A);
    s.fail(B);
    const waiter = s.wait(A);
    assert.deepEqual([s.run(2000).order(), waiter.leftAfter], [[B, A], 1710]);
  });
});
