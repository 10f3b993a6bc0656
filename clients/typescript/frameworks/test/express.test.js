import assert from "node:assert/strict";
import { resolve } from "node:path";
import { test } from "node:test";
import { uniqueName } from "../../test/cluster.js";
import { call, until } from "../../test/worker-support.js";
import { startApp } from "./support.js";

test("an Express server that restarts in the middle of its jobs runs each once", async (t) => {
  const queue = uniqueName();
  const first = startApp(t, resolve("apps/express.js"), queue);
  const port = await until(() => first.printed("listening")[0]);

  const ids = Array.from({ length: 150 }, (_, id) => String(id)).sort();
  const post = (id) => fetch(`http://127.0.0.1:${port}/orders/${id}`, { method: "POST" });
  const responses = await Promise.all(ids.map(post));
  assert.ok(responses.every(({ status }) => status === 202));

  await until(() => first.printed("started").length > 0);
  await first.stop();
  assert.deepEqual(first.printed("shipped").sort(), first.printed("started").sort());
  assert.ok(first.printed("shipped").length < ids.length);

  const second = startApp(t, resolve("apps/express.js"), queue);
  const printed = (word) => [...first.printed(word), ...second.printed(word)].sort();
  await until(() => printed("shipped").length >= ids.length);
  await second.stop();

  assert.deepEqual(printed("started"), ids);
  assert.deepEqual((await call("GET", `/consumer-groups/shipping/queues/${queue}/messages`)).messages, []);
});
