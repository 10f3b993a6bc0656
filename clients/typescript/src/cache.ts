// Keeps requests out of the caches of frameworks that replace the global fetch. Next.js 14 ignores the brokers'
// `Cache-Control: no-store`, and also caches POST requests. Its memoization within a render skips those with a signal.

let options: { cache?: "no-store" } | undefined;

/** Returns the options of fetch that turn caching off, or none if the runtime refuses them. */
export function noStore(): { cache?: "no-store" } {
  options ??= supportedOptions();
  return options;
}

function supportedOptions(): { cache?: "no-store" } {
  const init = { method: "GET", cache: "no-store" } as const;
  try {
    new Request("http://127.0.0.1/", init);
  } catch {
    return {}; // Cloudflare Workers, with an older compatibility date
  }
  return { cache: init.cache };
}

/** Reports whether fetch has thrown to tell Next.js that a page is not static. That must reach Next.js unchanged. */
export function endsPrerendering(thrown: unknown): boolean {
  const { digest, code, $$typeof } = Object(thrown);
  return typeof digest === "string" || code === "NEXT_STATIC_GEN_BAILOUT" || $$typeof === Symbol.for("react.postpone");
}
