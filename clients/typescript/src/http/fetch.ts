// The exchange through fetch, which takes any path that the application has set up.

import { noStore } from "../cache.js";
import type { Endpoint } from "../routes/endpoint.js";
import { BodyBuffer, type HttpExchange, type HttpRequest, type HttpResponse } from "./exchange.js";
import { yieldToExit } from "./exit.js";

/** Returns the exchange through a function, or through whatever the global fetch is at the time. */
export function fetchExchange(own: typeof fetch | undefined): HttpExchange {
  return (endpoint, request) => (request.isBackground ? sendInBackground : send)(own ?? fetch, endpoint, request);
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

  // Leaving the loop cancels the stream, which closes the connection.
  const buffer = new BodyBuffer(status, request.maxBytes);
  for await (const chunk of body ?? []) {
    if (!buffer.add(chunk)) {
      break;
    }
  }
  return { status, headers, body: buffer.bytes() };
}

/** Lets the process exit while the request waits, which fetch does not. */
async function sendInBackground(
  fetcher: typeof fetch,
  endpoint: Endpoint,
  request: HttpRequest,
): Promise<HttpResponse> {
  const exit = new AbortController();
  const signal = AbortSignal.any([request.signal, exit.signal]);
  const release = yieldToExit({ sockets: 1, abort: () => exit.abort() });

  try {
    return await send(fetcher, endpoint, { ...request, signal });
  } finally {
    release();
  }
}
