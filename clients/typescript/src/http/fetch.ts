// The exchange through fetch, which takes any path that the application has set up.

import { randomUUID } from "node:crypto";
import type { Socket } from "node:net";
import { noStore } from "../cache.js";
import type { Endpoint } from "../routes/endpoint.js";
import { type HttpExchange, type HttpRequest, type HttpResponse, readBody, reportConnection } from "./exchange.js";
import { yieldToExit } from "./exit.js";

/** Node's fetch publishes the headers and the socket of each request here. */
const SEND_CHANNEL = "undici:client:sendHeaders";

/** Returns the exchange through a function, or through whatever the global fetch is at the time. */
export function fetchExchange(own: typeof fetch | undefined): HttpExchange {
  return (endpoint, request) => {
    const isPlainRequest = !request.isBackground && request.onConnection === undefined;
    return (isPlainRequest ? send : sendObserved)(own ?? fetch, endpoint, request);
  };
}

async function send(fetcher: typeof fetch, endpoint: Endpoint, request: HttpRequest): Promise<HttpResponse> {
  const { status, headers, body } = await fetcher(endpoint.base + request.target, {
    method: request.method,
    headers: request.headers,
    body: request.body ?? null,
    redirect: "manual",
    signal: request.signal,
    ...noStore(),
  });

  request.onHead?.(status, headers);
  return { status, headers, body: await readBody(status, body, request.maxBytes) };
}

/** Makes up for what fetch lacks: it neither shows its socket, nor lets the process exit while it waits. */
async function sendObserved(fetcher: typeof fetch, endpoint: Endpoint, request: HttpRequest): Promise<HttpResponse> {
  const exit = new AbortController();
  const signal = AbortSignal.any([request.signal, exit.signal]);
  const headers = { ...request.headers };
  const releases: (() => void)[] = [];

  if (request.isBackground) {
    releases.push(yieldToExit({ sockets: 1, abort: () => exit.abort() }));
  }
  if (request.onConnection !== undefined) {
    const mark = randomUUID();
    headers["waggle-exchange"] = mark;
    releases.push(watchSockets(mark, (socket) => reportConnection(request, socket)));
  }

  try {
    return await send(fetcher, endpoint, { ...request, headers, signal });
  } finally {
    for (const release of releases) {
      release();
    }
  }
}

/** Reports the socket of the request whose headers contain the mark, until the returned function is called. */
function watchSockets(mark: string, onSocket: (socket: Socket | undefined) => void): () => void {
  const channels = process.getBuiltinModule("node:diagnostics_channel");
  const listener = (message: unknown): void => {
    const { headers, socket } = Object(message);
    if (typeof headers === "string" && headers.includes(mark)) {
      onSocket(socket);
    }
  };

  channels.subscribe(SEND_CHANNEL, listener);
  return () => channels.unsubscribe(SEND_CHANNEL, listener);
}
