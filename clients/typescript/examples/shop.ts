// A shop's background jobs. The worker would usually be another process. If the program registers an OpenTelemetry
// SDK, each handler continues the trace of its sender.
//
//   npm run check && node examples/dist/shop.js [APP]
import { App } from "waggle/tasks";

const app = new App(process.argv[2] ?? "shop");

const email = app.task("email", (args: { to: string }) => `sent to ${args.to}`);
const charge = app.task("charge", { retries: 5 }, (args: { order: number }) => `charged order ${args.order}`);
const reindex = app.task("reindex", (args: { version: number }) => `indexed version ${args.version}`);
const resize = app.task("resize", { timeoutMs: 60_000 }, (args: { photo: string }) => args.photo.toUpperCase());
const publish = app.task("publish", async (args: { album: string }, job) => {
  const resized = await job.outcomes(resize);
  return `published ${args.album}: ${resized.results().join(", ")}`;
});
app.task("digest", { cron: "0 6 * * *" }, () => "digest sent");

const urgent = await email.submit({ to: "ana@example.com" }, { priority: "high" });

await charge.submit({ order: 7 }, { unique: "order-7" });
const charged = await charge.submit({ order: 7 }, { unique: "order-7" });
console.log(`duplicate: ${charged.duplicate}`);

await reindex.submit({ version: 1 }, { unique: "catalog", debounceMs: 500 });
const indexed = await reindex.submit({ version: 2 }, { unique: "catalog", debounceMs: 500 });

const photos = app.flow(["a", "b", "c"].map((photo) => resize.job({ photo })));
const album = await photos.andThen(publish.job({ album: "summer" })).submit();

const worker = app.worker();
const working = worker.run();
for (const handle of [urgent, charged, indexed, album]) {
  console.log(await handle.result({ timeoutMs: 30_000 }));
}
await worker.stop();
await working;
