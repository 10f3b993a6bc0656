// No call reads its arguments after it has returned its promise.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, Worker } from "waggle";
import { Outbox } from "waggle/outbox";
import { failure, gate, pushReply, serve } from "./core-support.js";

const messageCalls = {
  send: (client, data, headers) => client.queue("q").send(data, { headers }),
  sendMany: (client, data, headers) => client.queue("q").sendMany([{ data, headers }]),
  timer: (client, data, headers) => client.timers("q").schedule("k", data, { headers, delayMs: 1 }),
  schedule: (client, data, headers) => client.schedules.put("s", { cron: "@daily", queue: "q", data, headers }),
  transaction: (client, data, headers) => client.transaction().send("q", data, { headers }).commit(),
};
const kvCalls = {
  put: (client, data) => client.kv("n").put("k", data),
  putIfAbsent: (client, data) => client.kv("n").putIfAbsent("k", data),
  getMany: (client, data) => client.kv("n").getMany(data),
};

/** Returns a payload and headers that say "original" until they are overwritten. */
function lend(kind) {
  const list = ["original"];
  const bytes = kind === "Buffer" ? Buffer.from("original") : new TextEncoder().encode("original");
  const headers = { h: "original" };

  const overwrite = () => {
    list[0] = "recycled";
    headers.h = "recycled";
    bytes.set(Buffer.from("recycled"));
  };
  return { data: kind === "Array" ? list : bytes, headers, overwrite };
}

function assertOriginal(value) {
  const text = JSON.stringify(value);
  const holds = (word) => [word, btoa(word), btoa(`["${word}"]`)].some((form) => text.includes(form));
  assert.ok(holds("original") && !holds("recycled"), text);
}

test("arguments may change before a call is awaited", async (t) => {
  const server = await serve(t, (request) =>
    request.items?.length === 0 ? pushReply(request) : { status: 400, body: { error: "refused" } },
  );
  const client = new Client({ urls: server.url });

  for (const kind of ["Array", "Uint8Array", "Buffer"]) {
    for (const call of Object.values(kind === "Array" ? { ...messageCalls, ...kvCalls } : messageCalls)) {
      const { data, headers, overwrite } = lend(kind);
      const result = call(client, data, headers);
      overwrite();

      assert.match((await failure(result)).message, /refused/);
      assertOriginal(server.requests.findLast(({ body }) => body.items?.length !== 0).body);
    }
  }
});

test("the arguments of an outbox may change before its statement is sent", async () => {
  const { data, headers, overwrite } = lend("Array");
  const statements = [];
  const tx = { query: async (_, values) => statements.push(values) };

  const outbox = new Outbox("q");
  const results = [outbox.send(tx, data, { headers }), outbox.sendMany(tx, [{ data, headers }])];
  overwrite();

  await Promise.all(results);
  assertOriginal(statements);
});

test("getMany keeps the signal that it was called with", async (t) => {
  const server = await serve(t, ({ body }) => ({ body: { results: [{ rows: [], missing: [body[0].keys[0]] }] } }));
  const options = {};

  const result = new Client({ urls: server.url }).kv("n").getMany(["a", "b"], options);
  options.signal = AbortSignal.abort();
  assert.equal((await result).size, 0);
});

test("a worker copies its topics", async (t) => {
  const stored = gate();
  const server = await serve(t, ({ body }) => {
    // The worker reads the stored filter first, with a request that has no body.
    if (body) {
      stored.open(body);
    }
    return { status: 400, body: { error: "refused" } };
  });

  const { data: topics, overwrite } = lend("Array");
  const worker = new Worker(new Client({ urls: server.url }), "q", () => {}, { topics });
  overwrite();

  const running = worker.run().catch(() => {});
  assertOriginal(await stored.opened);
  await worker.stop();
  await running;
});
