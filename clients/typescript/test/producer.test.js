import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { Client, ClosedError, ForbiddenError, InvalidRequestError, OrderLostError } from "waggle";
import { murmur2 } from "../dist/murmur2.js";
import { brokerUrls, uniqueName } from "./cluster.js";
import { failure, gate, payloads, pop, pushReply, realClient, refusingUrl, serve } from "./core-support.js";

const range = (length) => Array.from({ length }, (_, index) => index);
const mockQueue = (server, options) => new Client({ urls: server.url, ...options }).queue("q");

/** Starts a mock broker that holds its responses until release is called. */
async function heldBroker(t) {
  const [arrived, released] = [gate(), gate()];
  const server = await serve(t, async (request) => {
    arrived.open();
    await released.opened;
    return pushReply(request);
  });
  return { ...server, arrived: arrived.opened, release: released.open };
}

/** Starts one URL behind which the broker process can change, as with a load balancer or a restart. */
async function spoolingBroker(t) {
  const state = { process: "a", status: "buffered", accepted: [] };
  const server = await serve(t, (request) => {
    if ((request.headers["waggle-if-broker"] ?? state.process) !== state.process) {
      return { status: 421, body: { error: "another broker" } };
    }

    state.accepted.push(...request.items.map((item) => ({ ...item, process: state.process })));
    return pushReply(request, { status: state.status }, { "waggle-broker": state.process });
  });
  return Object.assign(state, server);
}

test("a message arrives with its metadata and exact integers", async () => {
  const queue = realClient().queue(`${uniqueName()}/é %`);
  const metadata = { key: "ana", headers: { origin: "shop" }, schemaVersion: 2 };
  const result = await queue.send({ id: 2n ** 63n + 1n }, metadata);

  const [message] = await pop(queue.name, 1);
  assert.deepEqual(result, { status: "queued", transactionId: message.transactionId, messageId: message.id });
  assert.deepEqual(message.data, { id: 2n ** 63n + 1n });
  assert.deepEqual({ key: message.key, headers: message.headers, schemaVersion: message.schemaVersion }, metadata);
});

test("a Uint8Array is a binary payload, whatever its bytes", async () => {
  const queue = realClient().queue(uniqueName());
  const sent = [Uint8Array.of(9, 0, 255, 9).subarray(1, 3), Buffer.from("{}"), Buffer.from("text"), new Uint8Array()];
  await queue.sendMany(sent.map((data) => ({ data })));

  const got = (await pop(queue.name, 4)).map(({ data, wire }) => [data, wire?.encoding]);
  assert.deepEqual(
    got,
    ["AP8=", "e30=", "dGV4dA==", ""].map((base64) => [{ base64 }, "base64"]),
  );
});

test("sends that nobody awaits are stored in call order per key", async () => {
  const [client, name] = [realClient(), uniqueName()];
  const padding = "x".repeat(3000);
  await Promise.all(range(900).map((n) => client.queue(name).send({ n, padding }, { key: `k${n % 3}` })));

  const messages = await pop(name, 900);
  for (const key of range(3)) {
    const stored = messages.filter((message) => message.key === `k${key}`).map((message) => message.data.n);
    assert.deepEqual(
      stored,
      range(300).map((n) => n * 3 + key),
    );
  }
});

test("a transaction ID selects the same partition as in Go", async (t) => {
  // From keyhash.Partition with 2^31 and 16 partitions.
  const vectors = [
    ["a", 584102524, "12"],
    ["ab", 316155434, "10"],
    ["abc", 479470107, "11"],
    ["abcd", 823834100, "4"],
    ["abcde", 461995741, "13"],
    ["order-7", 323129857, "1"],
    ["é", 186971271, "7"],
    ["日本語", 1431860170, "10"],
    ["😀!", 683044717, "13"],
    ["a-much-longer-transaction-id-0123456789", 1170797235, "3"],
  ];
  const server = await serve(t, (request) => pushReply(request));
  await mockQueue(server).sendMany(vectors.map(([transactionId]) => ({ data: 1, transactionId })));

  const sent = server.requests[0].items.map((item) => [
    item.transactionId,
    murmur2(item.transactionId),
    item.partition,
  ]);
  assert.deepEqual(sent, vectors);
});

test("a repeated transaction ID is a duplicate, and delayed results keep their places", async () => {
  const queue = realClient().queue(uniqueName());
  await queue.send(1, { transactionId: "once" });

  const results = await queue.sendMany([
    { data: 2, delayMs: 60_000 },
    { data: 1, transactionId: "once" },
    { data: 3, deliverAt: new Date(Date.now() + 60_000) },
    { data: 4, delayMs: 0 },
  ]);
  assert.deepEqual(
    results.map((result) => result.status),
    ["scheduled", "duplicate", "scheduled", "queued"],
  );
  assert.equal((await realClient().timers(queue.name).get(results[2].timerKey)).data, 3);
  assert.deepEqual(await queue.sendMany([]), []);
});

test("a permanent error fails only its own send", async () => {
  const queue = realClient().queue(uniqueName());
  const sends = range(9).map((n) => queue.send(n, { key: n === 4 ? "x".repeat(2000) : "k" }));
  const outcomes = await Promise.allSettled(sends);

  assert.equal(outcomes.filter((outcome) => outcome.status === "rejected").length, 1);
  assert.ok(outcomes[4].reason instanceof InvalidRequestError);
  assert.equal(outcomes[4].reason.outcomeUnknown, false);
  assert.deepEqual(
    (await pop(queue.name, 8)).map((message) => message.data),
    [0, 1, 2, 3, 5, 6, 7, 8],
  );
});

test("a delay beyond the limit is refused without retries", async () => {
  const queue = realClient({ sendTimeoutMs: 10_000 }).queue(uniqueName());
  await assert.rejects(queue.send(1, { delayMs: 91 * 86_400_000 }), ForbiddenError);
});

test("a retry after a lost response stores each message once", async (t) => {
  let responsesToLose = 3;
  const proxy = await serve(t, async ({ path, body }, response) => {
    const upstream = await fetch(brokerUrls()[0] + path, { method: "POST", body: JSON.stringify(body) });
    const reply = { status: upstream.status, body: await upstream.text() };
    return responsesToLose-- > 0 ? void response.destroy() : reply;
  });

  const queue = new Client({ urls: proxy.url }).queue(uniqueName());
  assert.equal((await queue.send("once")).status, "duplicate");
  assert.equal((await pop(queue.name, 1)).length, 1);
  assert.equal(new Set(proxy.requests.map((request) => JSON.stringify(request.body))).size, 1);
});

test("one request is in flight, and later sends form the next", async (t) => {
  const server = await heldBroker(t);
  const client = new Client({ urls: server.url });
  const sends = [client.queue("q").send(1), client.queue("q").send(2)];
  await server.arrived;

  for (const n of [3, 4]) {
    sends.push(client.queue("q").send(n));
    await new Promise(setImmediate);
    await new Promise(setImmediate);
  }
  server.release();
  await Promise.all(sends);
  assert.deepEqual(payloads(server), [
    [1, 2],
    [3, 4],
  ]);
});

test("a large sendMany is split into requests of about 1 MiB", async (t) => {
  const server = await serve(t, (request) => pushReply(request));
  await mockQueue(server).sendMany(range(5).map(() => ({ data: "é".repeat(300_000) })));
  assert.deepEqual(
    payloads(server).map((batch) => batch.length),
    [2, 2, 1],
  );
});

test("messages without a key are spread over partitions", async (t) => {
  const server = await serve(t, (request) => pushReply(request));
  const queue = mockQueue(server);
  for (const n of range(12)) {
    await queue.sendMany([{ data: n }, { data: n, key: "k" }]);
  }

  assert.ok(new Set(server.requests.map(({ items }) => items[0].partition)).size > 1);
  assert.ok(server.requests.every(({ items }) => items[1].partition === undefined));
});

test("the payload and headers are encoded when send is called", async (t) => {
  const server = await serve(t, (request) => pushReply(request));
  const [data, headers] = [{ n: 1 }, { h: "1" }];
  const sent = mockQueue(server).send(data, { headers });
  data.n = 2;
  headers.h = "2";

  await sent;
  const [item] = server.requests[0].items;
  assert.deepEqual([item.payload, item.headers], [{ n: 1 }, { h: "1" }]);
});

test("bad arguments are refused before anything is sent", async (t) => {
  const server = await serve(t, (request) => pushReply(request, { timerKey: "t" }));
  const queue = mockQueue(server);
  const times = [{ delay: 5 }, { delayMs: Number.NaN }, { deliverAt: "soon" }, { delayMs: 1, deliverAt: new Date() }];
  const names = [{ key: 7 }, { key: "\ud800" }, { transactionId: "" }, { headers: new Map() }, { headers: { a: 1 } }];

  for (const options of [...times, ...names, { schemaVersion: 0 }, null]) {
    await assert.rejects(queue.send(1, options), InvalidRequestError);
  }
  await assert.rejects(queue.sendMany([{ data: 1 }, { data: undefined }]), InvalidRequestError);
  assert.equal(server.requests.length, 0);
});

test("only failed items are retried, ahead of later sends", async (t) => {
  let later;
  const server = await serve(t, (request) => {
    later ??= queue.send(3);
    const fails = (item) => item.payload === 2 && server.requests.length === 1;
    return pushReply(request, (item) => (fails(item) ? { status: "failed", cause: "contention" } : {}));
  });
  const queue = mockQueue(server);

  await Promise.all([queue.send(1), queue.send(2)]);
  await later;
  assert.deepEqual(payloads(server), [[1, 2], [2], [3]]);
});

test("a send to a full queue fails at once", async (t) => {
  const server = await serve(t, (request) => pushReply(request, () => ({ status: "failed", cause: "queue_full" })));

  await assert.rejects(mockQueue(server).send(1), { name: "QueueFullError", retryable: false, outcomeUnknown: false });
  assert.deepEqual(payloads(server), [[1]]);
});

test("a partly stored sendMany reports an unknown outcome", async (t) => {
  const result = (item) => (item.payload === 2 ? { status: "failed", cause: "tenant_limit" } : {});
  const queue = mockQueue(await serve(t, (request) => pushReply(request, result)));

  await assert.rejects(queue.send(2), { name: "ForbiddenError", reason: "tenant_limit", outcomeUnknown: false });
  await assert.rejects(queue.sendMany([{ data: 1 }, { data: 2 }]), { outcomeUnknown: true });
  await assert.rejects(queue.sendMany([{ data: 1 }, { data: 2, delayMs: 5 }]), { outcomeUnknown: true });
});

test("a proxy's responses are never taken for a confirmation", async (t) => {
  const replies = [{ body: "<html>" }, { body: [] }, { body: [{}] }, { status: 404, body: "no backend" }];
  const server = await serve(t, (request) => replies.shift() ?? pushReply(request));

  assert.equal((await mockQueue(server).send(1)).status, "queued");
  assert.equal(server.requests.length, 5);
});

test("a send waits for Retry-After", async (t) => {
  const times = [];
  const limited = { status: 429, headers: { "retry-after": "1" }, body: "slow down" };
  const server = await serve(t, (request) => (times.push(performance.now()) === 1 ? limited : pushReply(request)));

  await mockQueue(server).send(1);
  assert.ok(times[1] - times[0] >= 900);
});

test("a send fails at its deadline", { timeout: 20_000 }, async (t) => {
  const server = await heldBroker(t);
  const timers = t.mock.method(globalThis, "setTimeout");
  const inFlight = mockQueue(server).send(1);
  await server.arrived;

  const [expire] = timers.mock.calls.find((call) => call.arguments[1] === 60_000).arguments;
  expire();
  await assert.rejects(inFlight, { code: "send_timeout", outcomeUnknown: true });
  server.release();

  const queue = mockQueue({ url: await refusingUrl(t) }, { sendTimeoutMs: 100 });
  await assert.rejects(queue.send(1), { name: "UnavailableError", code: "send_timeout" });
});

test("waiting sends are bounded in bytes", async (t) => {
  const server = await serve(t, (request) => pushReply(request));
  const queue = mockQueue(server, { maxPendingBytes: 5000 });
  const data = "é".repeat(1000);

  for (const _ of range(2)) {
    const accepted = [queue.send(data), queue.send(data)];
    await Promise.resolve();
    await assert.rejects(queue.send(data), { code: "buffer_full", retryable: true, outcomeUnknown: false });
    await Promise.all(accepted);
  }
  assert.equal((await queue.send(data.repeat(9))).status, "queued");
});

test("an aborted send is withdrawn unless it is in flight", async (t) => {
  const server = await heldBroker(t);
  const queue = mockQueue(server);
  const controller = new AbortController();
  const { signal } = controller;

  const inFlight = failure(queue.send(1, { signal }));
  await server.arrived;
  const waiting = failure(queue.send(2, { signal }));
  const other = queue.send(3);
  controller.abort("stop");

  assert.equal((await inFlight).outcomeUnknown, true);
  assert.equal(await waiting, "stop");
  server.release();
  assert.equal(await failure(queue.send(4, { signal })), "stop");
  await other;
  assert.deepEqual(payloads(server), [[1], [3]]);
});

test("failing delayed messages do not hold up the others", { timeout: 20_000 }, async (t) => {
  const failed = gate();
  let isDown = true;
  const server = await serve(t, (request) =>
    pushReply(request, (item) => {
      if (item.delayMs && isDown) {
        failed.open();
        return { status: "failed", cause: "database_unreachable" };
      }
      return item.delayMs ? { status: "scheduled", timerKey: "t" } : {};
    }),
  );
  const queue = mockQueue(server, { sendTimeoutMs: 15_000 });

  const delayed = queue.send(1, { delayMs: 0.5 });
  await failed.opened;
  await queue.send(2);
  isDown = false;
  assert.equal((await delayed).status, "scheduled");
});

/** Responds as release 0.3.0 does. */
function oldReply(request) {
  if (request.items.some((item) => !("payload" in item))) {
    return { status: 400, body: { error: 'bad body: items[0]: missing field "payload"' } };
  }
  return pushReply(request, {}, {});
}

test("an old broker stores no binary message", async (t) => {
  const server = await serve(t, oldReply);
  const queue = mockQueue(server);
  const sends = [queue.send(Uint8Array.of(1)), queue.send("plain")];

  const outcomes = await Promise.allSettled(sends);
  assert.deepEqual(
    outcomes.map((outcome) => outcome.reason?.name),
    ["UnsupportedError", undefined],
  );
  assert.deepEqual(payloads(server), [[undefined, "plain"], [undefined], ["plain"]]);
});

test("an ignored delay is reported", async (t) => {
  const queue = mockQueue(await serve(t, (request) => pushReply(request)));
  await assert.rejects(queue.send(1, { delayMs: 5 }), { name: "UnsupportedError", code: "delay_ignored" });
});

test("spooled messages are resent first when their broker is gone", async (t) => {
  const broker = await spoolingBroker(t);
  const queue = mockQueue(broker);
  assert.equal((await queue.send(1)).status, "buffered");
  await new Promise(setImmediate);
  await new Promise(setImmediate);
  await queue.send(2);

  Object.assign(broker, { process: "b", status: "queued" });
  await queue.send(3);
  broker.process = "c";
  await queue.send(4);

  assert.deepEqual(
    broker.accepted.map((item) => item.process + item.payload),
    ["a1", "a2", "b1", "b2", "b3", "c4"],
  );
  assert.deepEqual({ ...broker.accepted[2], process: "a" }, broker.accepted[0]);
});

test("spooled messages are resent first when an old broker is gone", async (t) => {
  let spooler;
  const handler = (request, response) => {
    if (request.headers.host === spooler) {
      return void response.destroy();
    }
    const status = spooler ? "queued" : "buffered";
    spooler ??= request.headers.host;
    return pushReply(request, { status }, {});
  };
  const servers = [await serve(t, handler), await serve(t, handler)];
  const queue = new Client({ urls: servers.map((server) => server.url) }).queue("q");

  await queue.send(1);
  await queue.send(2);
  assert.deepEqual(payloads(servers.find((server) => server.url !== `http://${spooler}`)), [[1], [2]]);
});

test("copies beyond 64 MiB are dropped, and the lost order is reported once", async () => {
  let process = "a";
  const fetch = async (_, { headers }) => {
    const status = (headers["waggle-if-broker"] ?? process) === process ? 201 : 421;
    return Response.json([{ status: "buffered" }], { status, headers: { "waggle-broker": process } });
  };
  const queue = new Client({ urls: "http://mock.invalid", fetch }).queue("q");

  await queue.send("x".repeat(64 << 20));
  process = "b";
  await assert.rejects(queue.send(1), OrderLostError);
  assert.equal((await queue.send(2)).status, "buffered");
});

test("copies are dropped after ten idle minutes", async (t) => {
  const broker = await spoolingBroker(t);
  const timers = t.mock.method(globalThis, "setTimeout");
  const queue = mockQueue(broker);
  await queue.send(1);

  const [expire, , ...args] = timers.mock.calls.find((call) => call.arguments[1] === 600_000).arguments;
  expire(...args);
  broker.process = "b";
  await assert.rejects(queue.send(2), OrderLostError);
});

test("close waits for earlier sends and refuses later calls", async (t) => {
  const server = await heldBroker(t);
  const client = new Client({ urls: server.url });
  const sent = client.queue("q").send(1);
  const closed = client.close();

  const late = failure(client.queue("q").send(2));
  server.release();
  await closed;
  assert.equal((await sent).status, "queued");
  assert.ok((await late) instanceof ClosedError);
  await assert.rejects(client.kv("n").get("k"), ClosedError);
});

test("an idle client frees its producers and lets the process exit", async (t) => {
  const server = await serve(t, (request) =>
    pushReply(request, (item) => ({ status: item.queue === "spooled" ? "buffered" : "queued" })),
  );
  const program = `
    import { Client } from "waggle";
    import { Producer } from "./dist/producer.js";

    const producers = [];
    const send = Producer.prototype.send;
    Producer.prototype.send = function (...args) {
      producers.push(new WeakRef(this));
      return send.apply(this, args);
    };

    globalThis.client = new Client({ urls: process.argv[1] });
    for (const name of ["a", "b", "spooled"]) {
      await client.queue(name).send(1);
    }
    await new Promise(setImmediate);
    gc();
    console.log(producers.map((producer) => producer.deref() !== undefined).join());`;

  const args = ["--expose-gc", "--input-type=module", "--eval", program, server.url];
  const options = { cwd: new URL("..", import.meta.url), timeout: 25_000 };
  const { stdout } = await promisify(execFile)(process.execPath, args, options);
  assert.equal(stdout, "false,false,true\n");
});

test("configure merges options and reports unknown ones", async () => {
  const queue = realClient().queue(uniqueName());
  await queue.configure({ retryLimit: 10, paused: true });

  const options = await queue.configure({ paused: null });
  assert.deepEqual([options.retryLimit, options.paused], [10, false]);
  await assert.rejects(queue.configure({ retries: 1 }), { name: "InvalidRequestError", code: "unknown_field" });
  await assert.rejects(queue.configure({ retryLimit: "x" }), InvalidRequestError);
});

test("configure reports the options that an old broker ignored", async (t) => {
  const server = await serve(t, () => ({ body: { configured: true, options: {}, ignored: ["retries"] } }));
  const queue = new Client({ urls: server.url }).queue("q");
  await assert.rejects(queue.configure({ retries: 1 }), /does not know the queue options retries/);
});

test("without the database, binary messages are spooled and delayed ones wait", async (t) => {
  const results = [{ status: "buffered" }, { status: "failed", cause: "database_unreachable" }, { timerKey: "t" }];
  const server = await serve(t, (request) => pushReply(request, results.shift(), {}));
  const queue = mockQueue(server);

  assert.equal((await queue.send(Uint8Array.of(1))).status, "buffered");
  assert.equal((await queue.send(1, { delayMs: 5 })).timerKey, "t");
});

test("sends that are started together may exceed the byte limit", async (t) => {
  const server = await serve(t, (request) => pushReply(request));
  const queue = mockQueue(server, { maxPendingBytes: 1000 });

  await Promise.all(range(50).map((n) => queue.send(n)));
  assert.deepEqual(payloads(server), [range(50)]);
});

test("a missing role fails a batch with one request", async (t) => {
  const server = await serve(t, () => ({ status: 403, body: { error: "Insufficient permissions" } }));
  const queue = mockQueue(server);

  await Promise.all(range(20).map((n) => assert.rejects(queue.send(n), ForbiddenError)));
  assert.equal(server.requests.length, 1);
});

test("copies that are refused for good do not block the queue", async (t) => {
  const replies = [(request) => pushReply(request, { status: "buffered" }, { "waggle-broker": "a" })];
  const afterRollback = (request) => (request.headers["waggle-if-broker"] ? { status: 421 } : oldReply(request));
  const queue = mockQueue(await serve(t, (request) => (replies.shift() ?? afterRollback)(request)));

  await queue.send(Uint8Array.of(1));
  await assert.rejects(queue.send(2), OrderLostError);
  assert.equal((await queue.send(2)).status, "queued");
});
