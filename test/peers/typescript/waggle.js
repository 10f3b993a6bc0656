// An empty task on waggle, with default settings.
import { Client } from "../../../clients/typescript/dist/index.js";
import { App } from "../../../clients/typescript/dist/tasks.js";
import { record } from "./starts.js";

function define(url) {
  const app = new App("bench", { client: new Client({ urls: url }) });
  const empty = app.task("empty", ({ job }) => record(job));
  return { app, empty };
}

/** Returns the sender for main.js. Concurrent submits share requests. */
export function connect(url) {
  const { empty } = define(url);
  const submit = (job) => empty.submit({ job });
  return { submit, submitMany: (jobs) => Promise.all(jobs.map(submit)) };
}

/** Runs jobs until SIGTERM. */
export async function work(url, concurrency) {
  const worker = define(url).app.worker({ concurrency });
  process.once("SIGTERM", () => worker.stop());
  await worker.run();
  process.exit();
}
