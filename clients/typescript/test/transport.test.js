import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { inspect } from "node:util";
import { Client, InvalidRequestError, TooLargeError, UnauthorizedError, UnavailableError } from "waggle";
import { errorOfResponse, pathSegment, transportOf } from "../dist/transport.js";
import { isPermanent } from "../dist/worker/api.js";
import { failure, gate, refusingUrl, serve } from "./core-support.js";

const WRITE = { method: "POST", path: "/write", body: "{}", repeatable: false };
const READ = { method: "GET", path: "/read", repeatable: true };

const transport = (options) => transportOf(new Client(options));
const ok = () => ({ body: {} });
const cut = (_, response) => void response.destroy();

test("any request fails over from a broker that refuses connections", async (t) => {
  const good = await serve(t, ok);
  const response = await transport({ urls: [await refusingUrl(t), good.url] }).request(WRITE);
  assert.deepEqual([response.url, response.repeated], [good.url, false]);
});

test("without a connection the outcome is known", async (t) => {
  const error = await failure(transport({ urls: await refusingUrl(t) }).request(WRITE));
  assert.ok(error instanceof UnavailableError);
  assert.deepEqual([error.retryable, error.outcomeUnknown], [true, false]);
  assert.match(error.message, /ECONNREFUSED/);
});

test("a TLS handshake that fails or stalls has a known outcome", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const refuse = (socket) => socket.end("HTTP/1.1 400 Bad Request\r\n\r\n");
  const hangUp = (socket) => socket.end();
  const stall = () => t.mock.timers.tick(10_000);

  for (const onHello of [refuse, hangUp, stall]) {
    const server = createServer((socket) => socket.once("data", () => onHello(socket))).listen(0, "127.0.0.1");
    t.after(() => server.close());
    await once(server, "listening");

    const urls = `https://127.0.0.1:${server.address().port}`;
    const error = await failure(transport({ urls, discovery: false }).request({ ...WRITE, rounds: 1 }));
    assert.match(error.message, /cannot connect/);
    assert.equal(error.outcomeUnknown, false);
  }
});

test("an unrepeatable request is not resent after an unknown outcome", async (t) => {
  for (const handler of [cut, () => ({ status: 502, body: "Bad Gateway" })]) {
    const [bad, good] = [await serve(t, handler), await serve(t, ok)];
    const error = await failure(transport({ urls: [bad.url, good.url] }).request(WRITE));
    assert.equal(error.outcomeUnknown, true);
    assert.deepEqual([bad.requests.length, good.requests.length], [1, 0]);
  }
});

test("an unrepeatable request moves on from a broker without a database", async (t) => {
  const bad = await serve(t, () => ({ status: 500, body: { error: "pool", reason: "database_unreachable" } }));
  const good = await serve(t, ok);
  assert.equal((await transport({ urls: [bad.url, good.url] }).request(WRITE)).url, good.url);
});

test("a failed broker gets no further request", async (t) => {
  const [bad, good] = [await serve(t, cut), await serve(t, ok)];
  const shared = transport({ urls: [bad.url, good.url] });
  t.mock.method(performance, "now", () => 1);

  assert.equal((await shared.request(READ)).repeated, true);
  assert.equal((await shared.request(READ)).repeated, false);
  assert.equal(bad.requests.length, 1);
});

test("a refusal after a lost response has an unknown outcome", async (t) => {
  const [bad, refusing] = [await serve(t, cut), await serve(t, () => ({ status: 400, body: { error: "no" } }))];
  const error = await failure(transport({ urls: [bad.url, refusing.url] }).request(READ));
  assert.ok(error instanceof InvalidRequestError);
  assert.equal(error.outcomeUnknown, true);
});

test("an affinity selects the same broker in any order of URLs", async (t) => {
  const urls = [(await serve(t, ok)).url, (await serve(t, ok)).url];
  const [forward, backward] = [transport({ urls }), transport({ urls: urls.toReversed() })];
  const used = new Set();

  for (let queue = 0; queue < 30; queue++) {
    const request = { ...READ, affinity: `queue-${queue}` };
    const { url } = await forward.request(request);
    assert.equal((await backward.request(request)).url, url);
    used.add(url);
  }
  assert.equal(used.size, 2);
});

test("the timeout covers reading the body", { timeout: 20_000 }, async () => {
  // As with the real fetch, the headers arrive, and the body ends only when the signal aborts.
  const fetch = async (_, { signal }) => {
    const start = (stream) => signal.addEventListener("abort", () => stream.error(signal.reason));
    return new Response(new ReadableStream({ start }));
  };

  const error = await failure(transport({ urls: "http://mock.invalid", fetch, timeoutMs: 100 }).request(WRITE));
  assert.match(error.message, /no response within 100 ms/);
  assert.equal(error.outcomeUnknown, true);
});

test("an endless response is cut off", async () => {
  const chunk = new Uint8Array(64 << 20);
  let chunks = 0;
  const pull = (stream) => (++chunks > 8 ? stream.close() : stream.enqueue(chunk));
  const fetch = async () => new Response(new ReadableStream({ pull }));

  await assert.rejects(transport({ urls: "http://mock.invalid", fetch }).request(READ), TooLargeError);
});

test("without a proxy, requests use node:http, also while another listener reads their responses", async (t) => {
  const server = await serve(t, () => ({ body: "text" }));
  const observe = t.mock.fn(({ request }) => request.prependListener("response", (response) => response.resume()));
  subscribe("http.client.request.start", observe);
  t.after(() => unsubscribe("http.client.request.start", observe));

  const { body } = await transport({ urls: server.url, timeoutMs: 5000 }).request({ ...READ, rounds: 1 });
  assert.equal(Buffer.from(body).toString(), "text");
  assert.equal(observe.mock.callCount(), 1);
});

test("an endless error is cut off, with its connection", async (t) => {
  const closed = gate();
  const server = await serve(t, (_, response) => {
    response.on("close", closed.open);
    response.writeHead(400).write(Buffer.alloc(5 << 20));
  });

  assert.equal((await failure(transport({ urls: server.url }).request(READ))).status, 400);
  await closed.opened;
});

test("a body that stalls or is cut short is no response", async (t) => {
  const stall = (_, response) => void response.socket.write("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{");
  const cutShort = (_, response) => void response.socket.end("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{");

  for (const [handler, timeoutMs, cause] of [
    [stall, 100, /no response within/],
    [cutShort, 30_000, /aborted/],
  ]) {
    const { url } = await serve(t, handler);
    const error = await failure(transport({ urls: url, timeoutMs }).request(WRITE));
    assert.match(error.message, cause);
    assert.equal(error.outcomeUnknown, true);
  }
});

test("redirects are not followed", async (t) => {
  const target = await serve(t, ok);
  const server = await serve(t, () => ({ status: 307, headers: { location: target.url }, body: "" }));

  await assert.rejects(transport({ urls: server.url }).request(WRITE), /redirects are not followed/);
  assert.equal(target.requests.length, 0);
});

test("a request has the path prefix, the tenant and the URL's credentials", async (t) => {
  const server = await serve(t, ok);
  const urls = `http://ana:p%40ss@127.0.0.1:${server.port}/mq/`;
  const tenant = "00000000-0000-4000-8000-000000000001";
  const response = await transport({ urls, tenant }).request({ ...READ, query: { a: "x&y +", b: undefined } });

  const [{ path, headers }] = server.requests;
  assert.equal(path, "/mq/read?a=x%26y%20%2B");
  assert.equal(headers["x-queen-tenant"], tenant);
  assert.equal(headers.authorization, `Basic ${btoa("ana:p@ss")}`);
  assert.equal(response.url, `${server.url}/mq`);
});

test("errors show no token, password, payload or control character", async (t) => {
  const echo = ({ headers }) => ({ status: 400, body: `\x1b[2J ${headers.authorization} {"card":"secret"}` });
  const server = await serve(t, echo);
  const withPassword = (await refusingUrl(t)).replace("//", "//ana:secret@");

  const calls = [
    () => transport({ urls: server.url, token: "secret" }).request(WRITE),
    () => transport({ urls: withPassword }).request({ ...WRITE, rounds: 1 }),
    () => transport({ urls: server.url, token: () => "secret\nsecret" }).request(WRITE),
    async () => transport({ urls: "http://ana:secret/x@host" }),
  ];
  for (const call of calls) {
    const error = await failure(call());
    assert.doesNotMatch(inspect(error, { depth: 9 }), /secret/);
    assert.doesNotMatch(error.message, /\p{Cc}/u);
  }
});

test("errors show no part of a password that a comma has divided", async (t) => {
  // The first entry looks like a broker, but is the user name and the beginning of the password.
  const start = await refusingUrl(t);
  const urls = `${start}/Toast,Marmalade@${(await refusingUrl(t)).slice("http://".length)}`;
  const error = await failure(transport({ urls }).request({ ...READ, rounds: 1 }));

  assert.doesNotMatch(inspect(error, { depth: 9 }), new RegExp(`Toast|Marmalade|:${new URL(start).port}`));
  assert.match(error.message, /comma as %2C/);

  const server = await serve(t, ok);
  await transport({ urls: `${server.url},ana:secret@127.0.0.1:1` }).request(READ);
});

test("no mistyped password is shown", async () => {
  const delimiters = ["@", "/", "?", "#", "%", ":", ",", " ", "\\", "[", "://"];
  const unreachable = async (url) => assert.fail(`cannot reach ${url}`);

  for (const [a, b] of delimiters.flatMap((first) => delimiters.map((second) => [first, second]))) {
    for (const password of [`4711${a}toast${b}quince`, `toast${a}quince${b}4711`]) {
      const urls = `http://app:${password}@broker.test`;
      const call = async () => transport({ urls, fetch: unreachable }).request({ ...READ, rounds: 1 });
      assert.doesNotMatch((await failure(call())).message, /4711|toast|quince/, urls);
    }
  }
});

test("closing the client ends its probes", async (t) => {
  const checking = gate();
  const hang = (url, { signal }) => {
    if (url.endsWith("/health/live")) {
      checking.open(signal);
    }
    return new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
  };
  const closing = transport({ urls: "127.0.0.1:1,127.0.0.1:2", fetch: hang });
  const caller = new AbortController();
  t.after(() => caller.abort());
  closing.request({ ...READ, signal: caller.signal }).catch(() => {});

  const check = await checking.opened;
  closing.close();
  assert.ok(check.aborted);
});

test("bad client options are refused at once", () => {
  const urls = [[], "ftp://host", "http://host?x=1", [7]].map((value) => ({ urls: value }));
  const others = [{ url: "x" }, { timeoutMs: 0 }, { timeoutMs: 2 ** 31 }, { tenant: "" }, { sendTimeoutMs: "1" }];
  others.push({ discovery: "false" }, { logger: {} }, { logger: null });
  for (const options of [...urls, ...others, "http://host"]) {
    assert.throws(() => new Client(options), InvalidRequestError);
  }
});

test("concurrent requests share one token refresh", async (t) => {
  const expired = { status: 401, body: { error: "Token has expired" } };
  const server = await serve(t, ({ headers }) => (headers.authorization === "Bearer t2" ? ok() : expired));
  let calls = 0;
  const shared = transport({ urls: server.url, token: async () => `t${++calls}\n` });

  await Promise.all(Array.from({ length: 10 }, () => shared.request(WRITE)));
  assert.equal(calls, 2);
});

test("token refreshes are rate-limited", async (t) => {
  const server = await serve(t, () => ({ status: 401, body: { error: "Invalid token signature" } }));
  const times = [];
  const shared = transport({ urls: server.url, token: () => `t${times.push(performance.now())}` });

  // One slow request, such as the first of a process, looks like a wait, so the test checks several.
  for (let request = 1; request <= 4; request++) {
    await assert.rejects(shared.request(WRITE), UnauthorizedError);
    assert.equal(times.length, request + 1);
    assert.ok(times[request] - times[request - 1] >= 200);
  }
});

test("a token function that hangs fails the request", { timeout: 20_000 }, async (t) => {
  const server = await serve(t, ok);
  const hanging = transport({ urls: server.url, timeoutMs: 20, token: () => new Promise(() => {}) });
  await assert.rejects(hanging.request(WRITE), { code: "token_refresh", retryable: true, outcomeUnknown: false });
});

test("an abort reports an unknown outcome only for a write in flight", async (t) => {
  let controller;
  const server = await serve(t, () => controller.abort("stop"));
  const shared = transport({ urls: server.url });

  controller = new AbortController();
  assert.equal(await failure(shared.request({ ...READ, signal: controller.signal })), "stop");
  assert.equal(await failure(shared.request({ ...WRITE, signal: controller.signal })), "stop");

  controller = new AbortController();
  const aborted = { code: "aborted", cause: "stop", outcomeUnknown: true };
  await assert.rejects(shared.request({ ...WRITE, signal: controller.signal }), aborted);
  assert.equal(server.requests.length, 2);
});

test("a long Retry-After ends the request and is reported, up to a minute", async (t) => {
  const server = await serve(t, () => ({ status: 503, headers: { "retry-after": "86400" }, body: "busy" }));
  await assert.rejects(transport({ urls: server.url }).request(READ), { status: 503, retryAfterMs: 60_000 });
  assert.equal(server.requests.length, 1);
});

test("a broker's refusals are permanent and a proxy's are temporary", () => {
  const cases = [
    [400, "POST", { error: "bad" }, "InvalidRequestError", false],
    [400, "GET", "Bad Request", "UnavailableError", true],
    [400, "GET", "Failed to deserialize query string: x", "InvalidRequestError", false],
    [401, "POST", { error: "Token has expired" }, "UnauthorizedError", false],
    [401, "POST", { error: "Unknown key ID" }, "UnauthorizedError", true],
    [401, "POST", "<html>", "UnavailableError", true],
    [403, "POST", { error: "Insufficient permissions" }, "ForbiddenError", false],
    [403, "POST", "blocked", "UnavailableError", true],
    [404, "POST", "default backend", "UnavailableError", true],
    [404, "POST", { code: "no_such_route" }, "UnsupportedError", false],
    [409, "GET", { code: "delivery_mismatch" }, "DeliveryMismatchError", false],
    [409, "GET", { code: "migration_required" }, "UnsupportedError", false],
    [413, "POST", "too large", "TooLargeError", false],
    [429, "POST", "null", "UnavailableError", true],
    [500, "POST", { error: "x", reason: "tenant_limit" }, "ForbiddenError", false],
    [500, "POST", { error: "x", reason: "added_later" }, "UnavailableError", true],
  ];
  for (const [status, method, body, name, retryable] of cases) {
    const error = errorOfResponse(status, body, { method, messageRoute: true });
    assert.deepEqual([error.status, error.name, error.retryable], [status, name, retryable], inspect(body));
  }
});

test("a name stays one path segment or is refused", () => {
  assert.equal(pathSegment("a/../b?%"), "a%2F..%2Fb%3F%25");
  for (const name of ["", ".", "..", "\ud800", undefined]) {
    assert.throws(() => pathSegment(name), InvalidRequestError);
  }
});

test("unreadable messages neither mark a broker as down nor stop a worker", async (t) => {
  for (const reason of ["object_store_unavailable", "object_damaged"]) {
    const body = { error: "unreadable", code: reason, reason };
    const [first, second] = [await serve(t, () => ({ status: 503, body })), await serve(t, ok)];
    const shared = transport({ urls: [first.url, second.url] });

    await shared.request(WRITE);
    await shared.request(WRITE);
    assert.equal(first.requests.length, 2);

    const error = errorOfResponse(503, body);
    assert.equal(error.retryable, reason === "object_store_unavailable");
    assert.equal(isPermanent(error), false);
  }
});
