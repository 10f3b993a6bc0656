// The exchange through node:http, which can connect to a chosen address under a name. It knows no proxy.

import type { Agent, ClientRequest, IncomingMessage } from "node:http";
import type { RequestOptions } from "node:https";
import { type Endpoint, isName } from "../routes/endpoint.js";
import { type HttpRequest, type HttpResponse, readBody, reportConnection } from "./exchange.js";
import { yieldToExit } from "./exit.js";

/** How long an unused connection stays open, and how long a new one may take. Both are as in fetch. */
const IDLE_MS = 4000;
const CONNECT_TIMEOUT_MS = 10_000;

/** The connections of all clients, by scheme. Unused ones do not keep the process alive. */
const agents = new Map<string, Agent>();

/** Is the HttpExchange through node:http or node:https. */
export async function nodeExchange(endpoint: Endpoint, request: HttpRequest): Promise<HttpResponse> {
  request.signal.throwIfAborted();

  // Other runtimes may lack the modules, and never get here.
  const library = process.getBuiltinModule(endpoint.scheme === "https" ? "node:https" : "node:http");
  const agent = agents.getOrInsertComputed(endpoint.scheme, () => {
    return new library.Agent({ keepAlive: true, timeout: IDLE_MS });
  });

  const options = optionsOf(endpoint, request, agent);
  const outgoing = library.request(options);
  const abort = (): void => void outgoing.destroy(new Error("aborted"));
  request.signal.addEventListener("abort", abort);

  try {
    const incoming = await send(outgoing, request);
    const status = incoming.statusCode ?? 0;
    const headers = headersOf(incoming);
    if (request.onConnection !== undefined) {
      reportConnection(request, incoming.socket);
    }

    request.onHead?.(status, headers);
    return { status, headers, body: await readBody(status, incoming, request.maxBytes) };
  } catch (error) {
    outgoing.destroy();
    if (outgoing.reusedSocket && !request.signal.aborted) {
      closeUnused(agent, options);
    }
    throw error;
  } finally {
    request.signal.removeEventListener("abort", abort);
  }
}

function optionsOf(endpoint: Endpoint, request: HttpRequest, agent: Agent): RequestOptions {
  const url = new URL(endpoint.base + request.target);
  const { host, port } = endpoint.server;
  return {
    agent,
    method: request.method,
    host: endpoint.dial ?? host,
    port,
    // The certificate is checked against this name, or else against the address.
    servername: isName(host) ? host : "",
    path: url.pathname + url.search,
    headers: { ...request.headers, host: url.host },
  };
}

function send(outgoing: ClientRequest, request: HttpRequest): Promise<IncomingMessage> {
  outgoing.once("socket", (socket) => {
    if (request.isBackground) {
      socket.unref();
    }
    if (socket.connecting) {
      const endWatch = watchConnect(outgoing, request);
      socket.once("connect", endWatch).once("close", endWatch);
    }
  });

  return new Promise((resolve, reject) => {
    outgoing.on("response", resolve).on("error", reject);
    outgoing.on("close", () => reject(new Error("the connection was closed")));
    outgoing.end(request.body);
  });
}

/** Limits the time for connecting, until the returned function is called. */
function watchConnect(outgoing: ClientRequest, request: HttpRequest): () => void {
  if (request.isBackground) {
    return yieldToExit({ sockets: 0, abort: () => outgoing.destroy(new Error("the process is exiting")) });
  }

  const expire = (): void => void outgoing.destroy(Object.assign(new Error("timed out"), { syscall: "connect" }));
  const timer = setTimeout(expire, CONNECT_TIMEOUT_MS);
  return () => clearTimeout(timer);
}

function headersOf(incoming: IncomingMessage): Headers {
  const headers = new Headers();
  for (const [name, value] of Object.entries(incoming.headers)) {
    headers.set(name, String(value));
  }
  return headers;
}

/** What has ended one connection while it was unused, such as a proxy's timeout, has probably ended the others. */
function closeUnused(agent: Agent, options: RequestOptions): void {
  for (const socket of [...(agent.freeSockets[agent.getName(options)] ?? [])]) {
    socket.destroy();
  }
}
