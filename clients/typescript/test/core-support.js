// Mock brokers and small helpers for the tests of the client.
import { once } from "node:events";
import { createServer } from "node:http";
import { connect } from "node:net";
import { Client } from "waggle";
import { parseJson } from "../dist/json.js";
import { brokerUrls } from "./cluster.js";

/**
 * Starts a loopback server and records its requests. The handler returns `{ status, headers, body }`, or nothing if
 * it deals with the response itself. Probes are answered, and neither handled nor recorded, unless `seesProbes` is set.
 */
export async function serve(t, handler, { seesProbes = false } = {}) {
  const requests = [];
  const server = createServer(async (incoming, response) => {
    if (!seesProbes && incoming.url === "/health/live") {
      response.end();
      return;
    }

    const chunks = [];
    incoming.on("data", (chunk) => chunks.push(chunk));
    await new Promise((resolve) => incoming.on("end", resolve));

    const text = Buffer.concat(chunks).toString();
    const body = text ? JSON.parse(text) : undefined;
    const request = { path: incoming.url, headers: incoming.headers, body, items: body?.items };
    requests.push(request);

    const reply = await handler(request, response);
    if (reply) {
      response.writeHead(reply.status ?? 200, reply.headers);
      response.end(typeof reply.body === "string" ? reply.body : JSON.stringify(reply.body));
    }
  });

  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    server.close();
    server.closeAllConnections();
  });

  const { port } = server.address();
  return { url: `http://127.0.0.1:${port}`, port, requests };
}

/** Returns a URL that refuses connections. An outgoing socket holds its port, so no other server can take it. */
export async function refusingUrl(t) {
  const { port } = await serve(t, () => {});
  const socket = connect({ port, host: "127.0.0.1", localAddress: "127.0.0.1" });
  socket.on("error", () => {});
  await once(socket, "connect");

  t.after(() => socket.destroy());
  return `http://127.0.0.1:${socket.localPort}`;
}

/** Returns a push response. `result` has the fields of each item's result, or is a function of the item. */
export function pushReply(request, result = {}, headers = { "waggle-delayed-push": "true" }) {
  const body = request.items.map((item) => ({
    status: "queued",
    message_id: `id-${item.transactionId}`,
    ...(typeof result === "function" ? result(item) : result),
  }));
  return { status: 201, headers, body };
}

/** Returns the payloads of each push that a mock got. */
export function payloads(server) {
  return server.requests.filter(({ items }) => items?.length).map(({ items }) => items.map((item) => item.payload));
}

/** Returns a promise and the function that resolves it. */
export function gate() {
  const { promise, resolve } = Promise.withResolvers();
  return { open: resolve, opened: promise };
}

/** Returns a function that gives the same sequence of integers below its argument for each seed. */
export function seeded(seed) {
  let state = seed;
  return (bound) => {
    state = (state * 48_271) % 2_147_483_647;
    return state % bound;
  };
}

/** Returns the reason with which the promise rejects. */
export function failure(promise) {
  return promise.then(
    () => Promise.reject(new Error("expected a rejection")),
    (error) => error,
  );
}

/** Returns a client of the real brokers. */
export function realClient(options = {}) {
  return new Client({ urls: brokerUrls(), ...options });
}

/** Pops from a real broker until it has the number of messages. Each also has the fields that an ack needs. */
export async function pop(queue, count, query = "autoAck=true") {
  const path = `/api/v1/pop/queue/${encodeURIComponent(queue)}`;
  const url = `${brokerUrls()[0]}${path}?consumerGroup=g&subscriptionMode=all&wait=true&timeout=20000&partitions=0`;
  const messages = [];

  while (messages.length < count) {
    const response = await fetch(`${url}&batch=10000&${query}`);
    if (response.status !== 200) {
      throw new Error(`got ${messages.length} of ${count} messages, then status ${response.status}`);
    }
    messages.push(...parseJson(await response.text()).messages);
  }
  return messages.map((message) => ({ ...message, queue, group: "g" }));
}
