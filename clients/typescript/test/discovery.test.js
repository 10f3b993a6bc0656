// Discovery and failover over real connections, with mock brokers.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { connect } from "node:net";
import { describe, test } from "node:test";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { nodeExchange } from "../dist/http/node.js";
import { configuredEndpoints, resolvedEndpoint } from "../dist/routes/endpoint.js";
import { failure, gate } from "./core-support.js";
import {
  certify,
  connectTo,
  discover,
  forward,
  MockCluster,
  READ,
  renewOnThread,
  resolveTo,
  runProgram,
  WRITE,
} from "./mock-cluster.js";
import { holdLoop, until } from "./worker-support.js";

const TENANT = "00000000-0000-4000-8000-000000000001";
const PRIVATE = { token: "secret", tenant: TENANT };
const LIST = "/api/v1/brokers";
const PROBE = "/health/live";

async function startCluster(t, count) {
  const cluster = new MockCluster(t);
  while (cluster.brokers.length < count) {
    await cluster.start();
  }
  return cluster.brokers;
}

/** Starts two brokers without discovery under one name, and a client that uses both. */
async function startName(t) {
  const cluster = new MockCluster(t);
  const a = await cluster.start({ host: "127.0.0.2", isOld: true });
  const b = await cluster.start({ host: "127.0.0.3", port: a.port, isOld: true });
  resolveTo(t, ["127.0.0.2", "127.0.0.3"]);
  return { a, b, transport: await discover(connectTo(t, `http://u:p@mq.test:${a.port}`), 3) };
}

function trust(t, ...certificates) {
  const before = getCACertificates();
  setDefaultCACertificates(certificates);
  t.after(() => setDefaultCACertificates(before));
}

function assertAnonymous(requests) {
  assert.ok(requests.length > 0);
  for (const { path, headers } of requests) {
    const secrets = ["authorization", "x-queen-tenant", "waggle-worker"].filter((name) => name in headers);
    assert.deepEqual([path, secrets], [PROBE, []]);
  }
}

/** Gives the client's background work its turns: each request is a trip through the event loop and the network. */
async function keepBusy(transport) {
  for (let n = 0; n < 100; n++) {
    await transport.request({ ...READ, affinity: `queue-${n}` });
  }
}

test("a client with one URL outlives that broker, and logs its absence once", async (t) => {
  const cluster = new MockCluster(t);
  const [a, b] = [await cluster.start(), await cluster.start()];
  const transport = await discover(connectTo(t, a.url.replace("//", "//user:password@"), { tenant: TENANT }), 2);
  a.stop();

  assert.equal((await transport.request(READ)).url, b.url);
  const { headers } = b.got("/read")[0];
  assert.deepEqual([headers.authorization, headers["x-queen-tenant"]], [undefined, TENANT]);
  assert.equal(headers["waggle-peer-receiver"], b.id);
  assertAnonymous(b.got(PROBE));

  cluster.brokers.shift();
  await cluster.start({ port: a.port });
  await until(() => transport.logs.length === 2);
  assert.deepEqual(transport.logs, [`broker is unavailable ${a.url}`, `broker is available again ${a.url}`]);
});

test("a foreign listener at a listed address sees no token", async (t) => {
  const [a, foreign] = await startCluster(t, 2);
  foreign.isForeign = true;
  const transport = await discover(connectTo(t, a.url, PRIVATE), 1);
  await until(() => foreign.requests.length > 1);
  await keepBusy(transport);
  a.stop();

  await assert.rejects(transport.request(READ));
  assertAnonymous(foreign.requests);
  assert.deepEqual(transport.logs, []);
});

test("a write for a broker that has restarted goes on to the next route", async (t) => {
  const [a, b] = await startCluster(t, 2);
  const transport = await discover(connectTo(t, a.url), 2);
  b.id = "restarted";

  const response = await transport.request({ ...WRITE, preferUrl: b.url });
  assert.deepEqual([response.url, response.repeated], [a.url, false]);
  await until(async () => (await transport.request({ ...READ, preferUrl: b.url })).url === b.url);
});

test("the response of another program at a learned address is not believed", async (t) => {
  const [a, b] = await startCluster(t, 2);
  const transport = await discover(connectTo(t, a.url), 2);
  b.isForeign = true;

  await assert.rejects(transport.request({ ...WRITE, preferUrl: b.url }), { outcomeUnknown: true });
});

test("a feature that is switched off takes no route down", async (t) => {
  const [a, b] = await startCluster(t, 2);
  const transport = await discover(connectTo(t, a.url), 2);
  Object.assign(a, { status: 503, body: { error: "kv_disabled" } });

  assert.equal((await transport.request(WRITE)).url, b.url);
  assert.deepEqual(transport.logs, []);
});

test("a route that loses its proof while a request waits for a token does not get it", async (t) => {
  const [a, b] = await startCluster(t, 2);
  const [refreshing, released] = [gate(), gate()];
  const tokens = [() => "old", () => refreshing.open() ?? released.opened];
  const transport = await discover(connectTo(t, a.url, { token: () => tokens.shift()() }), 2);

  b.status = 401;
  const request = transport.request({ ...READ, preferUrl: b.url });
  await refreshing.opened;
  b.isForeign = true;
  await transport.request({ ...READ, path: "/other", preferUrl: b.url });
  released.open("new");

  assert.deepEqual([(await request).url, b.got("/read").length], [a.url, 1]);
});

test("an unrepeatable request avoids a draining broker that it has had to probe", async (t) => {
  const [a, b] = await startCluster(t, 2);
  const transport = await discover(connectTo(t, a.url), 2);
  const now = performance.now.bind(performance);
  t.mock.method(performance, "now", () => now() + 5001);
  a.isUnready = "draining";

  assert.equal((await transport.request(WRITE)).url, b.url);
});

test("the list is asked for with the current token, and never calls for a new one", async (t) => {
  const [a] = await startCluster(t, 2);
  const token = t.mock.fn(() => "t1");
  await discover(connectTo(t, a.url, { token }), 2);
  assert.deepEqual([a.got(LIST)[0].headers.authorization, token.mock.callCount()], ["Bearer t1", 1]);
});

test("a name with several addresses is several brokers", async (t) => {
  const { a, b, transport } = await startName(t);
  await keepBusy(transport);

  for (const broker of [a, b]) {
    const { headers } = broker.got("/read")[0];
    assert.deepEqual([headers.host, headers.authorization], [`mq.test:${a.port}`, `Basic ${btoa("u:p")}`]);
  }

  a.isFrozen = true;
  await keepBusy(transport);
  assert.deepEqual(transport.logs, [`broker is unavailable http://mq.test:${a.port} (127.0.0.2)`]);
});

describe("a client does not go round", () => {
  test("a proxy that forwards connections", async (t) => {
    const [a, b] = await startCluster(t, 2);
    const transport = await discover(connectTo(t, await forward(t, a.port)), 1);
    await until(() => a.got(LIST).length > 0);
    await keepBusy(transport);
    assert.deepEqual([a.got(LIST).length, b.requests], [1, []]);
  });

  for (const [name, optionsOf] of Object.entries({
    "its fetch option": () => ({ fetch: (url, init) => fetch(url, init) }),
    "a replaced global fetch": (t) => void t.mock.method(globalThis, "fetch"),
    "its URLs with discovery off": () => ({ discovery: false }),
  })) {
    test(name, async (t) => {
      const [a, b] = await startCluster(t, 2);
      await keepBusy(connectTo(t, a.url, optionsOf(t)));
      assert.deepEqual([a.requests.length, b.requests], [100, []]);
    });
  }

  const KEY = Symbol.for("undici.globalDispatcher.2");
  const passThrough = (dispatch) => (options, handler) => dispatch(options, handler);
  for (const [name, isPlain, create] of [
    ["a dispatcher with its own certificates", false, (Agent) => new Agent({ connect: { ca: "own" } })],
    ["a dispatcher with its own factory", false, (Agent) => new Agent({ factory: () => new Agent() })],
    ["a dispatcher of another class", false, (Agent) => new (class ProxyAgent extends Agent {})()],
    ["an interceptor", false, (Agent) => new Agent().compose(passThrough)],
    ["a dispatcher with only limits, which is none", true, (Agent) => new Agent({ connect: { timeout: 9000 } })],
  ]) {
    test(`${name}, even if it is set later`, async (t) => {
      const [a, b] = await startCluster(t, 2);
      const transport = await discover(connectTo(t, a.url), 2);
      const original = globalThis[KEY];
      globalThis[KEY] = create(original.constructor);
      t.after(() => Object.assign(globalThis, { [KEY]: original }));

      await keepBusy(transport);
      assert.equal(b.got("/read").length > 0, isPlain);
      assert.equal(await renewOnThread(transport), isPlain);
    });
  }

  test("the proxy of NODE_USE_ENV_PROXY, on either thread", async (t) => {
    const [a, b] = await startCluster(t, 2);
    const proxied = [];
    const proxy = createServer((request, response) => {
      proxied.push(request.url);
      response.setHeader("waggle-brokers", "1").end('{"success":true,"leaseId":"lease"}');
    });
    proxy.on("connect", (_, socket) => {
      socket.on("error", () => {}).write("HTTP/1.1 200 OK\r\n\r\n");
      proxy.emit("connection", socket);
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    t.after(() => proxy.close().closeAllConnections());

    const url = `http://127.0.0.1:${proxy.address().port}`;
    const env = { NODE_USE_ENV_PROXY: "1", HTTP_PROXY: url, http_proxy: url, NO_PROXY: "", no_proxy: "" };
    const source = `
      const transport = await discover(transportOf(new Client({ urls: "${a.url},${b.url}" })), 2);
      await transport.request({ method: "POST", path: "/write", preferUrl: "${b.url}" });
      console.log(await renewOnThread(transport));`;

    assert.equal((await runProgram(source, { env })).stdout, "true\n");
    assert.deepEqual([a.requests, b.requests], [[], []]);
    assert.ok(proxied.some((path) => path.endsWith(PROBE)) && !proxied.some((path) => path.endsWith(LIST)));
  });
});

describe("with TLS", () => {
  async function startSecureCluster(t, host) {
    const [named, other] = [certify(t, "DNS:mq.test,DNS:localhost,IP:127.0.0.1"), certify(t, "IP:127.0.0.3")];
    writeFileSync(named.file, readFileSync(other.file), { flag: "a" });

    const cluster = new MockCluster(t);
    const a = await cluster.start({ tls: named });
    const byName = await cluster.start({ host: "127.0.0.2", tls: named });
    const byAddress = await cluster.start({ host: "127.0.0.3", tls: other });
    const plain = await cluster.start();
    return { url: `https://${host}:${a.port}`, a, byName, byAddress, plain, named, other };
  }

  for (const [name, host, used, unused] of [
    ["a learned address needs a certificate for the configured name", "mq.test", "byName", "byAddress"],
    ["or for itself, if the URL has no name", "127.0.0.1", "byAddress", "byName"],
  ]) {
    test(name, async (t) => {
      const cluster = await startSecureCluster(t, host);
      trust(t, cluster.named.cert, cluster.other.cert);
      resolveTo(t, ["127.0.0.1"]);

      await keepBusy(await discover(connectTo(t, cluster.url), 2));
      assert.ok(cluster[used].got("/read").length > 0);
      assert.deepEqual([cluster[unused].requests, cluster.plain.requests], [[], []]);
    });
  }

  test("the standby thread connects to a learned address under the configured name", async (t) => {
    const { url, a, byName, named } = await startSecureCluster(t, "localhost");
    a.handle = (path) => path.endsWith("/extend") && gate().opened;
    const source = `await renewOnThread(await discover(transportOf(new Client({ urls: "${url}" })), 2));`;
    await runProgram(source, { env: { NODE_EXTRA_CA_CERTS: named.file } });
    assert.equal(byName.got("/extend")[0].servername, "localhost");
  });
});

describe("silence", { concurrency: true, timeout: 60_000 }, () => {
  const PATIENT = { timeoutMs: 600_000 };

  for (const [name, request] of Object.entries({
    "a read": READ,
    "a long poll": { ...READ, onLongPoll: () => () => {} },
  })) {
    test(`${name} leaves a frozen broker, which then gets only probes`, async (t) => {
      const [frozen, good] = await startCluster(t, 2);
      const transport = await discover(connectTo(t, frozen.url, PATIENT), 2);
      frozen.isFrozen = true;

      const response = await transport.request(request);
      assert.deepEqual([response.url, response.repeated], [good.url, true]);
      await keepBusy(transport);
      assert.equal(frozen.got("/read").length, 1);
    });
  }

  test("a slow broker that answers probes is waited for", async (t) => {
    const [slow, other] = await startCluster(t, 2);
    const transport = await discover(connectTo(t, slow.url), 2);
    slow.handle = () => until(() => slow.got(PROBE).length >= 4);

    assert.equal((await transport.request(READ)).url, slow.url);
    assert.deepEqual([other.got("/read"), transport.logs], [[], []]);
  });

  test("an unrepeatable request waits five seconds, and is not repeated", async (t) => {
    const [frozen, good] = await startCluster(t, 2);
    const transport = await discover(connectTo(t, frozen.url, PATIENT), 2);
    frozen.isFrozen = true;

    const sentAt = performance.now();
    assert.equal((await failure(transport.request(WRITE))).outcomeUnknown, true);
    assert.ok(performance.now() - sentAt >= 5000);
    assert.deepEqual(good.got("/write"), []);
  });

  test("an unrepeatable request probes a route first that has not responded lately", async (t) => {
    const [frozen, good] = await startCluster(t, 2);
    frozen.isFrozen = true;
    const transport = connectTo(t, [frozen.url, good.url], { ...PATIENT, ...PRIVATE });

    assert.equal((await transport.request(WRITE)).url, good.url);
    assertAnonymous(frozen.requests);
  });

  test("a caller's short deadline does not meet the frozen broker for ever", async (t) => {
    const [frozen, good] = await startCluster(t, 2);
    frozen.isFrozen = true;
    const transport = connectTo(t, [frozen.url, good.url]);

    const read = () => transport.request({ ...READ, signal: AbortSignal.timeout(300) });
    assert.equal((await until(() => read().catch(() => undefined))).url, good.url);
  });
});

test("a held event loop is no silence", async (t) => {
  const [slow, other] = await startCluster(t, 2);
  const transport = await discover(connectTo(t, slow.url), 2);
  const released = gate();
  slow.handle = () => released.opened;

  // The hold begins when the other route has answered, so that only the verdict is missing.
  const request = transport.request(READ);
  await until(() => slow.got("/read").length > 0);
  const probes = other.got(PROBE).length;
  slow.isFrozen = true;
  await until(() => other.got(PROBE).length > probes);
  await transport.request({ ...READ, preferUrl: other.url });
  released.open();
  holdLoop(1000);

  assert.deepEqual([(await request).url, transport.logs], [slow.url, []]);
});

test("a route returns although the runtime has dropped the client's timer", async (t) => {
  const [a, b] = await startCluster(t, 2);
  const transport = connectTo(t, [a.url, b.url], { discovery: false });

  const dropping = t.mock.method(globalThis, "setTimeout", () => 1);
  transport.reportFailure(a.url, "a test");
  dropping.mock.restore();

  const now = performance.now.bind(performance);
  t.mock.method(performance, "now", () => now() + 60_000);
  await until(async () => (await transport.request(READ)).url === a.url);
});

test("one dead connection to a chosen address closes the other unused ones", async (t) => {
  const tls = certify(t, "DNS:mq.test");
  trust(t, tls.cert);

  for (const options of [{}, { tls }]) {
    const broker = await new MockCluster(t).start(options);
    const [named] = configuredEndpoints([broker.url.replace("127.0.0.1", "mq.test")]);
    const request = { method: "GET", target: "/read", headers: {}, signal: t.signal, maxBytes: 1000 };
    const read = () => nodeExchange(resolvedEndpoint(named, "127.0.0.1"), request);
    await Promise.all([read(), read(), read()]);

    const dead = new Set(broker.requests.map(({ socket }) => socket));
    broker.handle = (_, socket) => dead.has(socket) && socket.destroy();
    await assert.rejects(read());
    assert.equal((await read()).status, 200);
  }
});

describe("the standby thread", () => {
  test("renews through a route that was learned after its lease began, past frozen brokers", async (t) => {
    const brokers = await startCluster(t, 3);
    const transport = connectTo(t, brokers[0].url, PRIVATE);
    let good;

    await renewOnThread(transport, async (standby) => {
      await discover(transport, 3);
      standby.heartbeat();

      const lastUrl = transport.targets({ ...READ, affinity: "q" }).findLast((target) => target.probe).url;
      good = brokers.find(({ url }) => lastUrl === `${url}/read`);
      for (const broker of brokers) {
        broker.isFrozen = broker !== good;
      }
    });
    assert.equal(good.got("/extend")[0].headers["waggle-peer-receiver"], good.id);
  });

  test("sends no token to a program that has taken over a learned address", async (t) => {
    const [a, b] = await startCluster(t, 2);
    const transport = await discover(connectTo(t, a.url, PRIVATE), 2);
    a.handle = () => until(() => b.requests.length > 0);

    await renewOnThread(transport, () => {
      transport.close();
      Object.assign(b, { isForeign: true, requests: [] });
    });
    assertAnonymous(b.requests);
  });

  test("renews through each address of a name", async (t) => {
    const { a, b, transport } = await startName(t);

    a.isFrozen = true;
    assert.ok(await renewOnThread(transport));
    assert.equal(b.got("/extend")[0].headers.host, `mq.test:${a.port}`);
  });
});

describe("background work", { concurrency: true }, () => {
  /** Returns the port of a stopped process whose backlog is full, so that connecting to it never ends. */
  async function startBlackHole(t) {
    const program = `const server = require("node:net").createServer().listen(0, "127.0.0.1", 1, () => {
      console.log(server.address().port);
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 120_000);
    });`;
    const child = spawn(process.execPath, ["--eval", program], { env: { ...process.env, FORCE_COLOR: "0" } });
    const port = Number(String(await once(child.stdout, "data")));
    const sockets = Array.from({ length: 8 }, () => connect(port, "127.0.0.1").on("error", () => {}));
    t.after(() => {
      child.kill("SIGKILL");
      for (const socket of sockets) {
        socket.destroy();
      }
    });
    return port;
  }

  test("does not delay the exit of the process until a probe times out", async (t) => {
    const cluster = new MockCluster(t);
    const [a] = [await cluster.start(), await cluster.start({ isFrozen: true }), await cluster.start()];
    cluster.brokers.push({ id: "hole", url: `http://127.0.0.1:${await startBlackHole(t)}` });

    const { stdout } = await runProgram(`
      await discover(transportOf(new Client({ urls: "${a.url}" })), 2);
      setTimeout(() => console.log("still running"), 2500).unref();`);
    assert.equal(stdout, "");
  });

  test("does not keep a dropped client from being collected", async (t) => {
    const [a] = await startCluster(t, 2);
    const source = `
      import { RouteDriver } from "./dist/routes/driver.js";
      let driver;
      const { rank } = RouteDriver.prototype;
      RouteDriver.prototype.rank = function (request) {
        driver = new WeakRef(this);
        return rank.call(this, request);
      };
      await (async () => void (await discover(transportOf(new Client({ urls: "${a.url}" })), 2)))();
      await until(() => gc() ?? driver.deref() === undefined);`;
    await assert.doesNotReject(runProgram(source, { flags: ["--expose-gc"] }));
  });

  for (const [value, routes] of [
    ["", 2],
    ["true", 1],
    ["1", 1],
  ]) {
    test(`of an app finds ${routes} routes with WAGGLE_NO_DISCOVERY=${value}`, async (t) => {
      const [a] = await startCluster(t, 2);
      const source = `
        import { clientOfEnvironment } from "./dist/tasks/connection.js";
        const transport = await discover(transportOf(clientOfEnvironment(console)), ${routes});
        for (let n = 0; n < 100; n++) await transport.request(READ);`;
      await runProgram(source, { env: { WAGGLE_URL: a.url, WAGGLE_NO_DISCOVERY: value } });
      assert.equal(a.got(LIST).length > 0, routes > 1);
    });
  }
});
