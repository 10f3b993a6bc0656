// The program of the standby thread; see src/worker/standby.ts. After a change, run `npm run embed`.
const { parentPort, workerData } = require("node:worker_threads");

/** @import { Order, PollOrder } from "../src/worker/standby.js" */
/** @import { LookupFunction } from "node:net" */

const TICK_MS = 100;
/** For how long the event loop may be held before its long polls are ended. It is the length of a short poll. */
const MAX_HELD_MS = 500;
const END_INTERVAL_MS = 2000;
/** Holds a response that lists every job of a lease as cancelled. */
const MAX_RESPONSE_LENGTH = 128 * 1024;

/** @typedef {{ order: Order, retryAt: number, failures: number, lastNotice?: string }} Entry */
/** @type {Map<string, Entry>} */
const entries = new Map();
/** @type {Map<string, { order: PollOrder, retryAt: number }>} */
const polls = new Map();

/** Returns the time on the monotonic clock of the application's thread. */
function now() {
  return Number(process.hrtime.bigint()) / 1e6 - workerData.clockOrigin;
}

/** @param {Order | PollOrder | string} message a new or changed order, or the name of a lease or poll that has ended */
function receive(message) {
  if (typeof message === "string") {
    entries.delete(message);
    polls.delete(message);
    return;
  }
  if ("end" in message) {
    polls.set(message.end.url, { order: message, retryAt: 0 });
    return;
  }

  const entry = entries.get(message.leaseId) ?? { order: message, retryAt: 0, failures: 0 };
  entry.order = message;
  entries.set(message.leaseId, entry);

  // The worker sends progress again, so none has to wait for a running request.
  if (message.progressBody !== undefined && Number.isFinite(entry.retryAt) && mayRenew(message)) {
    void renew(entry, message.progressBody);
  }
}

function tick() {
  for (const entry of entries.values()) {
    if (isDue(entry)) {
      void renew(entry, entry.order.body);
    }
  }
  endHeldPolls();
}

/** It repeats its requests, because only the event loop can see that a poll has returned. */
function endHeldPolls() {
  const time = now();
  for (const poll of polls.values()) {
    const { end, timeoutMs, expiresAt, turnedAt } = poll.order;
    const isHeld = time - Number(Atomics.load(turnedAt, 0)) > MAX_HELD_MS;
    if (isHeld && time >= poll.retryAt && time < expiresAt) {
      poll.retryAt = time + END_INTERVAL_MS;
      post({ targets: [end], body: "", timeoutMs }, 0).catch(() => {});
    }
  }
}

/** @param {Entry} entry */
function isDue({ order, retryAt }) {
  return ageMs(order) >= order.afterMs && now() >= retryAt && mayRenew(order);
}

/** @param {Order} order */
function mayRenew(order) {
  const isHung = now() > Number(Atomics.load(order.hungAt, 0));
  return ageMs(order) < order.leaseMs && !isHung;
}

/** @param {Order} order */
function ageMs(order) {
  return now() - Number(Atomics.load(order.renewedAt, 0));
}

/**
 * Asks one broker, and the next one after a failure. The worker's own renewals report failures.
 * @param {Entry} entry
 * @param {string} body
 */
async function renew(entry, body) {
  const { order } = entry;
  const sentAt = now();
  entry.retryAt = Number.POSITIVE_INFINITY;

  const reply = await post({ ...order, body }, entry.failures % order.targets.length).catch(() => undefined);
  if (reply?.success === true && reply.leaseId === order.leaseId) {
    Atomics.store(order.renewedAt, 0, BigInt(Math.floor(sentAt)));
    notify(entry, reply.cancelled);
  } else {
    entry.failures++;
  }
  entry.retryAt = sentAt + order.leaseMs / 20;
}

/**
 * Tells the worker of cancelled jobs. It does not repeat a notice, which would pile up while the event loop is held.
 * @param {Entry} entry
 * @param {unknown} cancelled
 */
function notify(entry, cancelled) {
  if (!Array.isArray(cancelled)) {
    return;
  }

  const names = cancelled.map((job) => JSON.stringify(job));
  const notice = names.sort().join();
  if (notice !== entry.lastNotice) {
    entry.lastNotice = notice;
    workerData.notices.postMessage({ leaseId: entry.order.leaseId, cancelled: cancelled.filter(Boolean) });
  }
}

/**
 * @param {Pick<Order, "targets" | "body" | "timeoutMs">} order
 * @param {number} index selects the broker
 * @returns {Promise<{ success?: unknown, leaseId?: unknown, cancelled?: unknown } | undefined>}
 */
async function post({ targets, body, timeoutMs }, index) {
  const target = targets[index];
  if (target === undefined) {
    return undefined;
  }

  const { url, headers, addresses } = target;
  const { request } = url.startsWith("https:") ? require("node:https") : require("node:http");
  const options = { method: "POST", headers, lookup: lookupIn(addresses), signal: AbortSignal.timeout(timeoutMs) };
  const response = await new Promise((resolve, reject) => request(url, options, resolve).on("error", reject).end(body));

  let text = "";
  for await (const chunk of response) {
    text += chunk;
    if (text.length > MAX_RESPONSE_LENGTH) {
      return undefined;
    }
  }
  return JSON.parse(text);
}

/**
 * Returns a lookup that needs no thread of libuv's pool, or undefined if no address is known.
 * @param {import("node:dns").LookupAddress[]} addresses
 * @returns {LookupFunction | undefined}
 */
function lookupIn(addresses) {
  const [first] = addresses;
  if (first === undefined) {
    return undefined;
  }
  return (_host, { all }, callback) => setImmediate(callback, null, all ? addresses : first.address, first.family);
}

parentPort?.on("message", receive);
setInterval(tick, TICK_MS);
