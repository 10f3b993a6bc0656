// Sets up the tests of steps with real brokers.
import { App } from "waggle/tasks";
import { uniqueName } from "./cluster.js";
import { realClient } from "./core-support.js";
import { until } from "./worker-support.js";

/** `intercept` gets each request, and returns a Response, or undefined to let it through. */
export function setUp(t, { name = uniqueName(), intercept = () => undefined } = {}) {
  const requests = [];
  async function interceptingFetch(url, init) {
    const route = `${init.method} ${new URL(url).pathname.replace("/api/v1", "")}`;
    const request = { route, url, init, body: JSON.parse(init.body ?? "{}"), forward: () => fetch(url, init) };
    requests.push(request);
    return (await intercept(request)) ?? request.forward();
  }

  const logs = [];
  const log = (message) => logs.push(message);
  const app = new App(name, { client: realClient({ fetch: interceptingFetch }), logger: { warn: log, error: log } });

  function start(options) {
    const worker = app.worker(options);
    t.after(() => worker.stop());
    void worker.run();
    return worker;
  }
  const suspended = (handle) => until(async () => (await handle.status()).state === "suspended", 60_000);
  return { app, logs, requests, start, suspended };
}

/** Returns a broker's refusal. */
export function refusal(status, code) {
  return Response.json({ error: "refused", code }, { status });
}
