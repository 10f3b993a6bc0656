// Frameworks and runtimes that change fetch.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { Client } from "waggle";
import { App } from "waggle/tasks";
import { uniqueName } from "./cluster.js";
import { realClient } from "./core-support.js";

test("a fetch that caches as Next.js 14 does caches no request", async (t) => {
  const original = fetch;
  const cacheable = [];
  t.mock.method(globalThis, "fetch", (url, init) => {
    if (init.cache !== "no-store" || init.signal === undefined) {
      cacheable.push(url);
    }
    return original(url, init);
  });

  const client = realClient();
  const app = new App(uniqueName(), { client });
  const task = app.remoteTask("a");
  for (const handle of [await task.submit(), await app.flow(task.job()).submit()]) {
    await handle.status();
    await handle.cancel();
  }
  await client.kv("next").get("a");
  assert.deepEqual(cacheable, []);
});

test("the error with which Next.js ends a prerendering reaches it unchanged and at once", async (t) => {
  const dynamic = Object.assign(new Error("Dynamic server usage"), { digest: "DYNAMIC_SERVER_USAGE" });
  const fetch = t.mock.fn(() => Promise.reject(dynamic));
  const flow = new App("next", { client: new Client({ fetch }) }).flowHandle("a");

  await assert.rejects(flow.status(), (error) => error === dynamic);
  await assert.rejects(flow.result({ timeoutMs: 5000 }), (error) => error === dynamic);
  assert.equal(fetch.mock.callCount(), 2);
});

test("a runtime that refuses the cache option is not given it", async () => {
  const program = `
    import { Client } from "waggle";

    globalThis.Request = function (url, init) {
      if ("cache" in init) throw new Error("The 'cache' field on 'RequestInitializerDict' is not implemented.");
    };
    const fetch = async (url, init) => {
      new Request(url, init);
      return { ok: false, status: 400, headers: new Map(), body: [Buffer.from('{"error":"reached"}')] };
    };
    await new Client({ fetch }).kv("n").get("a").catch((error) => console.log(error.message));`;

  const options = { cwd: new URL("..", import.meta.url) };
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program], options);
  assert.match(stdout, /reached/);
});
