import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { describe, test } from "node:test";
import { Client, Worker } from "waggle";
import { ResponseTimeout } from "../dist/timeout.js";
import { Standby } from "../dist/worker/standby.js";
import { Throttle } from "../dist/worker/throttle.js";
import { brokerUrls } from "./cluster.js";
import { call, Fixture, holdLoop, until } from "./worker-support.js";

const PROGRAM = join(import.meta.dirname, "held-loop-program.js");

/** A lease counts from its pop, and the first pop of a new process can take seconds on a busy machine. */
const LEASE_MS = 9000;
const BEYOND_LEASE_MS = LEASE_MS + 500;

function start(f, settings, { flags = [], env = {} } = {}) {
  const workerOptions = { leaseMs: LEASE_MS, ...settings.options };
  const argument = JSON.stringify({ urls: brokerUrls()[0], queue: f.queue, ...settings, options: workerOptions });
  const options = { env: { ...process.env, ...env }, stdio: ["pipe", "pipe", "inherit"], timeout: 90_000 };
  const child = spawn(process.execPath, [...flags, PROGRAM, argument], options);
  f.t.after(() => child.kill("SIGKILL"));

  const lines = [];
  createInterface(child.stdout).on("line", (line) => lines.push(line));
  return { lines, input: child.stdin, exited: once(child, "close") };
}

async function assertAllCompleted(f, program) {
  assert.deepEqual(await program.exited, [0, null]);
  assert.deepEqual((await call("GET", `${f.groupPath}/messages`)).messages, []);
}

/** Starts a proxy that closes each connection, and returns its port. It awaits `observe` before each request. */
async function startProxy(t, observe, tls) {
  const server = tls ? createSecureServer(tls) : createServer();
  server.on("request", async (request, response) => {
    let body;
    try {
      body = (await text(request)) || undefined;
    } catch {
      return; // the worker aborted the request in the middle of its body
    }
    await observe(request);

    const headers = { accept: request.headers.accept };
    const reply = await fetch(brokerUrls()[0] + request.url, { method: request.method, headers, body });
    response.writeHead(reply.status, { "content-type": reply.headers.get("content-type") ?? "", connection: "close" });
    response.end(Buffer.from(await reply.arrayBuffer()));
  });
  t.after(() => server.close());

  await once(server.listen(0, "127.0.0.1"), "listening");
  return server.address().port;
}

describe("a held event loop", { concurrency: 6 }, () => {
  test("a hung process loses its job after the handler timeout", async (t) => {
    const f = new Fixture(t);
    await f.push({ payload: { holdMs: 600_000 } });
    const { lines } = start(f, { options: { leaseMs: 6000, handlerTimeoutMs: 100, concurrency: 1 } });
    await until(() => lines.length > 0);

    const path = `/pop/queue/${f.queue}?consumerGroup=g&delivery=key&wait=true&timeout=1000`;
    const message = await until(async () => (await call("GET", path))?.messages[0]);
    assert.equal(message.deliveryAttempt, 2);
  });

  test("without threads, a worker falls back to one handler at a time", async (t) => {
    const f = new Fixture(t);
    await f.pushNumbers(8, () => ({ payload: { together: 8, holdMs: LEASE_MS * 0.15 } }));
    const flags = ["--permission", "--allow-fs-read=*", "--allow-net", "--no-warnings"];
    const program = start(f, { calls: 16 }, { flags });

    await assertAllCompleted(f, program);
    assert.match(program.lines[0], /no thread for lease renewals/);
    assert.match(program.lines.join(), /one handler at a time/);
  });

  for (const [name, settings] of Object.entries({
    "key delivery": {},
    "message delivery": { options: { delivery: "message" } },
    "partition delivery": { options: { delivery: "partition" } },
    "a pool": { isPool: true },
  })) {
    test(`finished and running jobs keep their lease with ${name}`, async (t) => {
      const f = new Fixture(t);
      await f.push(...[0, 200, BEYOND_LEASE_MS].map((holdMs) => ({ payload: { sleepMs: 100, holdMs } })));
      const { lines, exited } = start(f, { ...settings, calls: 3 });

      assert.deepEqual(await exited, [0, null]);
      assert.deepEqual(lines, Array(3).fill("attempt 1"));
    });
  }

  test("the thread carries progress and the cancellation of many jobs", async (t) => {
    const f = new Fixture(t);
    await f.keepHistory();
    const submit = (_, n) => f.submit({ holdUntilCancelled: n === 0 }, { partition: "p" });
    const [first, ...others] = await Promise.all(Array.from({ length: 80 }, submit));
    const { lines } = start(f, { options: { concurrency: 80, leaseMs: 600_000 } });

    await until(async () => (await first.status()).progress === "holding");
    assert.deepEqual(await Promise.all(others.map((handle) => handle.cancel())), Array(79).fill("cancelling"));
    await first.cancel();
    await until(() => lines.includes("JobCancelledError"));
  });

  test("a job whose pop is read after its lease runs once", async (t) => {
    const f = new Fixture(t);
    await f.push({ payload: { awaitsInput: true, holdMs: LEASE_MS * 1.5 } });
    let renewals = 0;
    const pushDuringHold = async ({ url }) => {
      if (url.includes("wait=true") && renewals === 0) {
        program.input.end();
        await until(() => renewals > 0);
        await f.push({ payload: {} });
      }
      renewals += Number(url.endsWith("/extend"));
    };
    const program = start(f, { urls: `127.0.0.1:${await startProxy(t, pushDuringHold)}`, calls: 2 });

    await assertAllCompleted(f, program);
    assert.equal(program.lines.filter((line) => line.startsWith("attempt")).length, 2);
  });

  test("a lease is renewed by host name while handlers fill the thread pool", async (t) => {
    const folder = await mkdtemp(join(tmpdir(), "waggle-"));
    t.after(() => rm(folder, { recursive: true }));
    const pipe = join(folder, "pipe");
    execFileSync("mkfifo", [pipe]);

    const f = new Fixture(t);
    await f.push({ payload: { pipe } });
    let renewals = 0;
    const port = await startProxy(t, ({ url }) => {
      renewals += Number(url.endsWith("/extend"));
    });
    const program = start(f, { urls: `localhost:${port}`, calls: 1 }, { env: { UV_THREADPOOL_SIZE: "1" } });

    for (const count of [1, 2, 3, 4]) {
      await until(() => renewals >= count);
    }
    await writeFile(pipe, "");
    await assertAllCompleted(f, program);
  });

  test("the thread trusts the certificates of NODE_EXTRA_CA_CERTS", async (t) => {
    const folder = await mkdtemp(join(tmpdir(), "waggle-"));
    t.after(() => rm(folder, { recursive: true }));
    const command = "req -x509 -newkey ed25519 -nodes -subj /CN=localhost -keyout key.pem -out cert.pem";
    execFileSync("openssl", command.split(" "), { cwd: folder, stdio: "ignore" });
    const certificate = join(folder, "cert.pem");
    const tls = { key: await readFile(join(folder, "key.pem")), cert: await readFile(certificate) };

    const f = new Fixture(t);
    await f.push({ payload: { holdMs: BEYOND_LEASE_MS } });
    const urls = `https://localhost:${await startProxy(t, () => {}, tls)}`;
    const program = start(f, { urls, calls: 1 }, { env: { NODE_EXTRA_CA_CERTS: certificate } });

    await assertAllCompleted(f, program);
    assert.deepEqual(program.lines, ["attempt 1"]);
  });

  test("the thread does not bypass a client's own fetch", async (t) => {
    const f = new Fixture(t);
    await f.push({ payload: { holdMs: BEYOND_LEASE_MS } });
    const { lines, exited } = start(f, { hasOwnFetch: true, calls: 1 });

    await exited;
    assert.match(lines.join(), /may be delivered again/);
  });

  test("a worker replaces a JWT before a broker refuses it", async (t) => {
    const seen = new Set();
    const port = await startProxy(t, ({ headers }) => seen.add(headers.authorization));
    const token = () => `a.${Buffer.from(JSON.stringify({ exp: Date.now() / 1000 + 2 })).toString("base64url")}.c`;
    const worker = new Worker(new Client({ urls: `127.0.0.1:${port}`, token }), new Fixture(t).queue, () => {});
    void worker.run();

    await until(() => seen.size > 1).finally(() => worker.stop());
  });
});

test("a request does not time out because the event loop was held", async (t) => {
  const port = await startProxy(t, () => holdLoop(2200));
  const client = new Client({ urls: `127.0.0.1:${port}`, timeoutMs: 2000 });

  const { sends } = await client.transaction().send(new Fixture(t).queue, 1).commit();
  assert.equal(sends[0].status, "queued");
});

test("a timeout ends even if every turn is held", (t) => {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const timers = t.mock.method(globalThis, "setTimeout", () => {});
  const expire = t.mock.fn();
  new ResponseTimeout(expire, 10);

  for (let turn = 0; turn < 9; turn++) {
    now += 1000;
    timers.mock.calls[turn].arguments[0]();
  }
  assert.equal(expire.mock.callCount(), 1);
});

test("each running handler, up to 16, may hold the loop for its timeout", (t) => {
  t.mock.method(performance, "now", () => 0);
  const store = t.mock.method(Atomics, "store");
  const standby = new Standby({}, { handlerTimeoutMs: 1000 });
  const hungAt = (handlers) => {
    standby.allowHold(handlers, 0);
    return store.mock.calls.at(-1).result;
  };

  assert.deepEqual([1, 3, 100].map(hungAt), [6000n, 8000n, 21_000n]);
});

test("the throttle lasts until the loop is mostly free", () => {
  const throttle = new Throttle(0);
  throttle.turnOn(0, 1000);
  throttle.tick(1000);
  assert.equal(throttle.isOn, true);

  for (let now = 1100; now <= 2000; now += 100) {
    throttle.tick(now);
  }
  assert.equal(throttle.isOn, false);
});
