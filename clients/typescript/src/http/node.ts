// The exchange through node:http, which can connect to a chosen address under a name. It knows no proxy.

import type { Agent, ClientRequest, IncomingHttpHeaders, IncomingMessage } from "node:http";
import type { RequestOptions } from "node:https";
import type { Socket } from "node:net";
import { type Endpoint, isName } from "../routes/endpoint.js";
import { BodyBuffer, type HttpRequest, type HttpResponse, type ResponseHeaders } from "./exchange.js";
import { yieldToExit } from "./exit.js";

/** How long an unused connection stays open, and how long a new one may take. Both are as in fetch. */
const IDLE_MS = 4000;
const CONNECT_TIMEOUT_MS = 10_000;

type Outcome = PromiseWithResolvers<HttpResponse>;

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
  const outcome = Promise.withResolvers<HttpResponse>();
  const abort = (): void => outcome.reject(request.signal.reason);
  request.signal.addEventListener("abort", abort);

  try {
    send(outgoing, request, outcome);
    return await outcome.promise;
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
  const { host, port } = endpoint.server;
  return {
    agent,
    method: request.method,
    host: endpoint.dial ?? host,
    port,
    // The certificate is checked against this name, or else against the address.
    servername: isName(host) ? host : "",
    path: endpoint.path + request.target,
    headers: { host: endpoint.authority, ...request.headers },
  };
}

function send(outgoing: ClientRequest, request: HttpRequest, outcome: Outcome): void {
  let isConnecting = false;
  outgoing.on("socket", (socket) => {
    if (request.isBackground) {
      socket.unref();
    }
    if (socket.connecting) {
      // No byte of the request leaves before the TLS handshake has ended.
      const connected = outgoing.protocol === "https:" ? "secureConnect" : "connect";
      isConnecting = true;
      socket.once(connected, () => {
        isConnecting = false;
      });

      // A handshake does not keep the process alive.
      const endWatch = watchConnect(outgoing, request);
      socket.once(request.isBackground ? "connect" : connected, endWatch).once("close", endWatch);
    }
  });

  let hasResponded = false;
  outgoing.on("response", (incoming) => {
    hasResponded = true;
    receive(incoming, request, outcome);
  });
  outgoing.on("close", () => {
    if (!hasResponded) {
      outcome.reject(new Error("the connection was closed"));
    }
  });
  outgoing.on("error", (error) => outcome.reject(isConnecting ? Object.assign(error, { syscall: "connect" }) : error));
  outgoing.end(request.body);
}

/** Must be called in the response's event, because a tracing library's listener may already have started its flow. */
function receive(incoming: IncomingMessage, request: HttpRequest, outcome: Outcome): void {
  const status = incoming.statusCode ?? 0;
  const headers = new NodeHeaders(incoming.headers);
  const buffer = new BodyBuffer(status, request.maxBytes);

  const finish = (): void => {
    try {
      outcome.resolve({ status, headers, body: buffer.bytes() });
    } catch (error) {
      outcome.reject(error);
    }
  };
  incoming.on("end", finish).on("error", outcome.reject);
  incoming.on("data", (chunk) => {
    if (!buffer.add(chunk)) {
      finish();
      incoming.destroy();
    }
  });

  if (request.onConnection !== undefined) {
    reportConnection(request, incoming.socket);
  }
  request.onHead?.(status, headers);
}

/** Limits the time for connecting, until the returned function is called. */
function watchConnect(outgoing: ClientRequest, request: HttpRequest): () => void {
  if (request.isBackground) {
    return yieldToExit({ sockets: 0, abort: () => outgoing.destroy(new Error("the process is exiting")) });
  }

  const timer = setTimeout(() => outgoing.destroy(new Error("timed out")), CONNECT_TIMEOUT_MS);
  return () => clearTimeout(timer);
}

/** Tells a request about its socket, unless that has no TCP connection. */
function reportConnection(request: HttpRequest, socket: Socket | null): void {
  const { remoteAddress, remotePort, localPort } = socket ?? {};
  if (remoteAddress !== undefined && remotePort !== undefined && localPort !== undefined) {
    request.onConnection?.({ remoteAddress, remotePort, localPort });
  }
}

/** Stands in for Headers, whose first use loads all of fetch. */
class NodeHeaders implements ResponseHeaders {
  readonly #values: IncomingHttpHeaders;

  constructor(values: IncomingHttpHeaders) {
    this.#values = values;
  }

  get(name: string): string | null {
    return this.#values[name]?.toString() ?? null;
  }

  has(name: string): boolean {
    return this.#values[name] !== undefined;
  }
}

/** What has ended one connection while it was unused, such as a proxy's timeout, has probably ended the others. */
function closeUnused(agent: Agent, options: RequestOptions): void {
  for (const socket of [...(agent.freeSockets[agent.getName(options)] ?? [])]) {
    socket.destroy();
  }
}
