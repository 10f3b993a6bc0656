// The program of the standby thread; see src/worker/standby.ts. After a change, run `npm run embed`.
const { setTimeout: sleep } = require("node:timers/promises");
const { parentPort, workerData } = require("node:worker_threads");

/** @import { Order, PollOrder } from "../src/worker/standby.js" */
/** @import { Target } from "../src/request.js" */
/** @import { IncomingMessage } from "node:http" */
/** @import { LookupFunction } from "node:net" */

const TICK_MS = 100;
/** For how long the event loop may be held before its long polls are ended. It is the length of a short poll. */
const MAX_HELD_MS = 500;
const END_INTERVAL_MS = 2000;
/** How long a broker may be silent before a renewal also goes to the next one. */
const MAX_SILENCE_MS = 700;
/** Holds a response that lists every job of a lease as cancelled. */
const MAX_RESPONSE_LENGTH = 128 * 1024;

/** @typedef {{ order: Order, retryAt: number, lastRoute?: string, lastNotice?: string }} Entry */
/** @typedef {{ success?: unknown, leaseId?: unknown, cancelled?: unknown }} Reply */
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

  const entry = entries.get(message.leaseId) ?? { order: message, retryAt: 0 };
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
      post(end, "", AbortSignal.timeout(timeoutMs)).catch(() => {});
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
 * Renews a lease, beginning with the route that has last done so. The worker's own renewals report failures.
 * @param {Entry} entry
 * @param {string} body
 */
async function renew(entry, body) {
  const { order } = entry;
  const sentAt = now();
  entry.retryAt = Number.POSITIVE_INFINITY;

  const isLast = (/** @type {Target} */ target) => Number(routeOf(target) === entry.lastRoute);
  const targets = order.targets.toSorted((a, b) => isLast(b) - isLast(a));
  const renewal = await askInTurn(order, targets, body).catch(() => undefined);
  if (renewal !== undefined) {
    Atomics.store(order.renewedAt, 0, BigInt(Math.floor(sentAt)));
    entry.lastRoute = routeOf(renewal.target);
    notify(entry, renewal.reply.cancelled);
  }
  entry.retryAt = sentAt + order.leaseMs / 20;
}

/** @param {Target} target */
function routeOf({ url, dial }) {
  return `${url} ${dial}`;
}

/**
 * Asks each broker when the one before has failed or is silent, and returns the first renewal. A slow broker keeps its
 * chance, and a frozen one costs only a short wait.
 * @param {Order} order
 * @param {readonly Target[]} targets
 * @param {string} body
 */
async function askInTurn({ leaseId, leaseMs, timeoutMs }, targets, body) {
  const done = new AbortController();
  const ask = async (/** @type {Target} */ target) => {
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(), timeoutMs);
    const signal = AbortSignal.any([done.signal, timeout.signal]);
    const reply = await post(target, body, signal).finally(() => clearTimeout(timer));
    if (reply?.success !== true || reply.leaseId !== leaseId) {
      throw new Error("not renewed");
    }

    done.abort();
    return { target, reply };
  };

  const attempts = [];
  for (const target of targets) {
    const attempt = ask(target);
    attempts.push(attempt);

    const silence = sleep(Math.min(MAX_SILENCE_MS, leaseMs / 8), undefined, { signal: done.signal });
    await Promise.race([attempt, silence]).catch(() => {});
    if (done.signal.aborted) {
      break;
    }
  }
  return Promise.any(attempts);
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
 * Sends a request. The list that has named a learned address may be old, so that address proves itself each time.
 * @param {Target} target
 * @param {string} body
 * @param {AbortSignal} signal
 * @returns {Promise<Reply | undefined>}
 */
async function post(target, body, signal) {
  const { probe } = target;
  if (probe !== undefined) {
    const headers = { "waggle-challenge": probe.challenge };
    const answer = await exchange({ ...target, url: probe.url, headers }, undefined, signal);
    if (answer.headers["waggle-proof"] !== probe.proof) {
      return undefined;
    }
  }

  const { text } = await exchange(target, body, signal);
  return JSON.parse(text);
}

/**
 * @param {Target} target
 * @param {string | undefined} body undefined for a GET
 * @param {AbortSignal} signal
 */
async function exchange({ url, headers, addresses, dial }, body, signal) {
  const { request } = url.startsWith("https:") ? require("node:https") : require("node:http");
  const { host } = new URL(url);

  // The name in the Host header is the one that the certificate must have.
  const pinned = dial !== undefined && { hostname: dial, headers: { ...headers, host } };
  const options = {
    method: body === undefined ? "GET" : "POST",
    headers,
    lookup: lookupIn(addresses),
    signal,
    ...pinned,
  };
  /** @type {IncomingMessage} */
  const response = await new Promise((resolve, reject) => request(url, options, resolve).on("error", reject).end(body));

  let text = "";
  for await (const chunk of response) {
    text += chunk;
    if (text.length > MAX_RESPONSE_LENGTH) {
      throw new Error("the response is too long");
    }
  }
  return { headers: response.headers, text };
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
