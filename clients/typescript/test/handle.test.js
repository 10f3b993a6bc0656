import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Client, ClosedError, InvalidRequestError, NotFoundError, UnsupportedError } from "waggle";
import { formatName, parseName } from "../dist/handle/name.js";
import { pushReply, serve } from "./core-support.js";
import { gate, until } from "./worker-support.js";

const textOf = (json) => `wj1.${Buffer.from(json).toString("base64url")}`;
const BY_ID = formatName({ queue: "q", group: "g", id: "i" });
const SPOOLED = formatName({ queue: "q", group: "g", key: "k", transactionId: "t", spooled: true });

const status = (state, progress = null) => Response.json({ state, progress, result: null, attempts: [] });
const refusal = (status, code, error = "refused") => Response.json({ error, code }, { status });

/** Returns a client that gets the responses in order. Each takes 10 s of the mocked clock, so that no wait pauses. */
function scripted(t, ...responses) {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const fetch = async () => {
    now += 10_000;
    return responses.shift() ?? refusal(400, "script_ended");
  };
  return new Client({ fetch });
}

function randomName() {
  const characters = [...'a/"\\<&é😀 \n\0\u2028\ufeff'];
  const text = () => Array.from({ length: randomInt(1, 9) }, () => characters[randomInt(characters.length)]).join("");
  const selectors = [
    { id: text() },
    { partition: text(), transactionId: text() },
    { key: text(), transactionId: text(), spooled: true },
  ];
  return { ...selectors[randomInt(selectors.length)], queue: text(), group: text() };
}

test("a handle has the ID only if that finds the job", async (t) => {
  const server = await serve(t, (request) => pushReply(request, (item) => ({ status: item.payload, timerKey: "x" })));
  const queue = new Client({ urls: server.url }).queue("é<");

  for (const [result, options, fields] of [
    ["queued", {}, '"id":"id-t"'],
    ["duplicate", {}, '"id":"id-t"'],
    ["duplicate", { delayMs: 1 }, '"key":"k","transactionId":"t","messageId":"id-t"'],
    ["scheduled", { delayMs: 1, partition: "p" }, '"partition":"p","transactionId":"t","messageId":"id-t"'],
    ["buffered", {}, '"key":"k","transactionId":"t","messageId":"id-t","spooled":true'],
  ]) {
    const handle = await queue.submit(result, { key: "k", transactionId: "t", ...options });
    assert.equal(handle.toJSON(), textOf(`{"queue":"é<","group":"__QUEUE_MODE__",${fields}}`));
  }
});

test("every name survives its text", () => {
  for (const name of Array.from({ length: 500 }, randomName)) {
    assert.deepEqual(parseName(formatName(name)), name);
  }
});

test("a malformed or oversized handle is refused", () => {
  const selectors = [{}, { id: 1 }, { id: "" }, { id: "i", key: "k" }, { key: "k" }, { id: "i".repeat(12_288) }];
  const named = selectors.map((selector) => formatName({ queue: "q", group: "g", ...selector }));
  const damaged = [BY_ID.replace("1", "2"), `${BY_ID}=`, BY_ID.slice(0, -4), textOf("null"), textOf('{"id":"i"}')];

  for (const text of [undefined, "", ...damaged, ...named]) {
    assert.throws(() => new Client().job(text), InvalidRequestError);
  }
});

test("fuzz: a damaged handle is refused or has a stable text", () => {
  const deadline = Date.now() + 1000 * Number(process.env.WAGGLE_FUZZ_SECONDS ?? 0);
  for (let i = 0; i < 1000 || Date.now() < deadline; i++) {
    const bytes = Buffer.from(JSON.stringify(randomName()));
    bytes[randomInt(bytes.length)] = randomInt(256);

    let name;
    try {
      name = parseName(textOf(bytes));
    } catch (error) {
      assert.ok(error instanceof InvalidRequestError, textOf(bytes));
      continue;
    }
    assert.deepEqual(parseName(formatName(name)), name);
  }
});

test("a wait outlasts temporary failures, and reports each progress once", async (t) => {
  const failures = [[404, "group_not_found"], [404, "message_not_found"], [404], [429], [503], [503], [503]];
  const statuses = [status("unread"), status("leased", [1]), status("leased", [1]), status("dropped", 0)];
  const client = scripted(t, ...failures.map((failure) => refusal(...failure)), ...statuses);

  const seen = [];
  const { state } = await client.job(SPOOLED).wait({ onProgress: (progress) => seen.push(progress) });
  assert.deepEqual([state, seen], ["dropped", [[1], 0]]);
});

test("only a spooled job is looked for again, for 30 s", async (t) => {
  const missing = Array.from({ length: 5 }, () => refusal(404, "message_not_found"));
  const client = scripted(t, ...missing, status("cancelled"));

  await assert.rejects(client.job(BY_ID).wait(), NotFoundError);
  await assert.rejects(client.job(SPOOLED).status(), NotFoundError);
  assert.equal(await client.job(SPOOLED).cancel(), "cancelled");
});

test("an old broker ends a wait, a cancellation and a change of settings", async (t) => {
  const client = scripted(t, Response.json({}), refusal(405), Response.json({ delivery: "key" }));

  await assert.rejects(client.job(BY_ID).wait(), UnsupportedError);
  await assert.rejects(client.job(BY_ID).cancel(), UnsupportedError);
  await assert.rejects(client.queue("q").configureGroup({ fair: true }), /too old: it ignored fair/);
});

test("a wait's timeout names a missing group", async () => {
  const client = new Client({ fetch: async () => refusal(404, "group_not_found", "start its worker") });
  const expected = { name: "WaitTimeoutError", code: "group_not_found", message: /start its worker/ };
  await assert.rejects(client.job(BY_ID).wait({ timeoutMs: 100 }), expected);
});

test("a wait ends with its signal, and with its client", async (t) => {
  const server = await serve(t, () => {});
  const client = new Client({ urls: server.url });
  const controller = new AbortController();
  const aborted = assert.rejects(client.job(BY_ID).wait({ signal: controller.signal }), /enough/);
  const closed = assert.rejects(client.job(BY_ID).wait({ timeoutMs: 10_000 }), ClosedError);
  await until(() => server.requests.length === 2);

  controller.abort(new Error("enough"));
  await Promise.all([aborted, client.close(), closed]);
});

test("waits use a bounded number of connections, and slow jobs do not delay others", async () => {
  const running = { long: 0, short: 0 };
  const gates = { long: gate(), short: gate() };
  const fetch = async (url) => {
    const kind = url.includes("wait=true") ? "long" : "short";
    running[kind]++;
    await gates[kind];
    return status("completed");
  };
  const client = new Client({ fetch });
  const waits = Array.from({ length: 200 }, () => client.job(BY_ID).wait());
  await nextTurn();
  const atOnce = { ...running };

  gates.short.open();
  await Promise.all(waits.slice(atOnce.long));
  gates.long.open();
  await Promise.all(waits);
  assert.deepEqual(atOnce, { long: 64, short: 16 });
});

test("a wait ends with the reason of a dropped job", async (t) => {
  const client = scripted(t, Response.json({ state: "dropped", reason: "size_limit", attempts: [] }));
  assert.equal((await client.job(BY_ID).wait()).reason, "size_limit");
});
