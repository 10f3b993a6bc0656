// What the worker's tests share. They produce over plain HTTP, so that they can send what the producer would refuse.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Client, Worker } from "waggle";
import { brokerUrls, uniqueName } from "./cluster.js";

/** Calls the first broker, and returns the parsed response. */
export async function call(method, path, body) {
  const text = typeof body === "string" ? body : JSON.stringify(body);
  const response = await fetch(`${brokerUrls()[0]}/api/v1${path}`, { method, body: text });
  const content = await response.text();
  assert.ok(response.ok, content);
  return content === "" ? undefined : JSON.parse(content);
}

/** Waits until the function returns a truthy value, and returns that. */
export async function until(condition, limitMs = 20_000) {
  for (const deadline = Date.now() + limitMs; Date.now() < deadline; await sleep(10)) {
    const value = await condition();
    if (value) {
      return value;
    }
  }
  assert.fail(`never true: ${condition}`);
}

/** Returns a promise with its own `open` function. */
export function gate() {
  const { promise, resolve } = Promise.withResolvers();
  return Object.assign(promise, { open: resolve });
}

/** Holds the event loop, without using the processor. */
export function holdLoop(ms) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** Resolves to the reason when the job's signal is aborted. */
export async function aborted(job) {
  await until(() => job.signal.aborted);
  return job.signal.reason;
}

/** Makes the first pop lease all messages of a key, as a pop of a worker with fast handlers does. */
export function leaseWholeKeys(request) {
  const isPlainPop = request.pop && !request.acks;
  return isPlainPop ? fetch(request.url.replace(/perKey=\d+/, "perKey=100"), request.init) : undefined;
}

function describeRequest(url, init) {
  const { pathname, searchParams } = new URL(url);
  const body = init.body ? JSON.parse(init.body) : {};
  const isPop = pathname.startsWith("/api/v1/pop/queue/");
  return {
    url,
    init,
    acks: body.acknowledgments,
    pop: isPop ? Object.fromEntries(searchParams) : body.pop,
    isEnd: pathname.startsWith("/api/v1/pop/waits/"),
    isJoin: Object.hasOwn(body, "join"),
    isRenewal: pathname.endsWith("/extend"),
    isSettings: pathname.startsWith("/api/v1/consumer-groups/"),
    forward: () => fetch(url, init),
  };
}

/** A new queue with a client whose requests a test can see and answer. */
export class Fixture {
  queue = uniqueName();
  group = "g";
  requests = [];
  logs = [];
  /** Returns a Response for a request, or undefined to let it through. */
  intercept = () => undefined;
  /** Responds to a join. As with release 0.7.0, the worker goes on to the requests that the test is about. */
  join = () => Response.json({ error: "no such group" }, { status: 404 });

  constructor(t) {
    this.t = t;
    this.client = new Client({
      urls: brokerUrls()[0],
      fetch: async (url, init) => {
        const request = describeRequest(url, init);
        if (request.isJoin) {
          return this.join();
        }
        this.requests.push(request);
        return (await this.intercept(request)) ?? request.forward();
      },
    });
  }

  get groupPath() {
    return `/consumer-groups/${this.group}/queues/${this.queue}`;
  }

  /** The acks sent so far. */
  get acks() {
    return this.requests.flatMap((request) => request.acks ?? []);
  }

  push(...items) {
    return call("POST", "/push", { items: items.map((item) => ({ queue: this.queue, ...item })) });
  }

  /** Pushes the numbers from 0, with the fields that the function returns. */
  pushNumbers(count, fields = () => ({})) {
    return this.push(...Array.from({ length: count }, (_, n) => ({ payload: n, ...fields(n) })));
  }

  submit(data, options) {
    return this.client.queue(this.queue).submit(data, { group: this.group, ...options });
  }

  keepHistory() {
    return this.client.queue(this.queue).configureGroup({ group: this.group, delivery: "key", historySeconds: 600 });
  }

  configure(options) {
    return call("POST", "/configure", { queue: this.queue, options });
  }

  /** Leases what the group can still get. */
  async pop(delivery = "key") {
    const perKey = delivery === "key" ? "&perKey=1000" : "";
    const query = `consumerGroup=${this.group}&subscriptionMode=all&delivery=${delivery}${perKey}&partitions=0`;
    const response = await call("GET", `/pop/queue/${this.queue}?${query}`);
    return response?.messages ?? [];
  }

  async deadLetters() {
    const response = await call("GET", `/dlq?queue=${this.queue}`);
    return response.messages;
  }

  hasLogged(pattern) {
    return this.logs.some((log) => pattern.test(log.message));
  }

  /** Returns a worker that has not started. */
  worker(handler, options = {}) {
    const log = (message, fields) => this.logs.push({ message, ...fields });
    const defaults = { group: this.group, backoffMs: () => 0, logger: { warn: log, error: log } };
    const worker = new Worker(this.client, this.queue, handler, { ...defaults, ...options });
    this.t.after(() => worker.stop());
    return worker;
  }

  /** Returns a running worker. */
  start(handler, options) {
    const worker = this.worker(handler, options);
    void worker.run();
    return worker;
  }
}
