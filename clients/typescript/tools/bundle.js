// Merges the modules into a few files, because Node.js spends more time on finding a module than on running it.
//
// It runs after tsc. Each module in dist becomes a file that only exports its names from dist/chunks, so the types
// stay valid, and a test that imports an internal module gets the same instance as the package's entry points.
import { globSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { build } from "rolldown";

/** Each chunk holds these modules and what they import, except for what an earlier chunk holds. */
const CHUNKS = {
  outbox: ["outbox.ts"],
  client: ["index.ts"],
  tasks: ["tasks.ts"],
  embedded: ["embedded.ts"],
  scheduler: ["worker/scheduler.ts", "worker/slots.ts"],
  run: ["tasks/run.ts"],
  inbox: ["inbox.ts"],
  testing: ["testing.ts"],
};

const folder = dirname(import.meta.dirname);
const source = join(folder, "src");
const dist = join(folder, "dist");

const modules = globSync("**/*.ts", { cwd: source });
const input = Object.fromEntries(modules.map((path) => [path.replace(/\.ts$/, ""), join(source, path)]));
const groups = Object.entries(CHUNKS).map(([name, roots]) => {
  const paths = roots.map((root) => join(source, root));
  return { name, test: (/** @type {string} */ id) => paths.includes(id) };
});

rmSync(join(dist, "chunks"), { recursive: true, force: true });
await build({
  cwd: folder,
  input,
  platform: "node",
  external: ["@opentelemetry/api"],
  output: {
    dir: dist,
    chunkFileNames: "chunks/[name].js",
    codeSplitting: { groups },
    comments: false,
    minifyInternalExports: false,
  },
});
