// Sends a job, shows its progress, and waits for its result. The worker would usually be another process.
//
//   npm run check && node examples/dist/report.js [QUEUE]
import { setTimeout as sleep } from "node:timers/promises";
import { type ActiveJob, Client, Worker } from "waggle";

type Order = { month: string; pages: number };
type Report = { file: string };
type Progress = { page: number; of: number };

async function render(job: ActiveJob<Order>): Promise<void> {
  const { month, pages } = job.data;
  for (let page = 1; page <= pages; page++) {
    job.progress({ page, of: pages } satisfies Progress);
    await sleep(600, undefined, { signal: job.signal }); // ends early if the job is cancelled
  }
  job.setResult({ file: `${month}.pdf` } satisfies Report);
}

const group = "renderers";
const client = new Client({ urls: process.env.WAGGLE_URL });
const queue = client.queue<Order>(process.argv[2] ?? "example-reports");
await queue.configureGroup({ group, delivery: "key", historySeconds: 3600 });

const worker = new Worker(client, queue.name, render, { group });
const working = worker.run();

const handle = await queue.submit<Report, Progress>({ month: "march", pages: 3 }, { group });
process.once("SIGINT", () => handle.cancel());

const { state, result } = await handle.wait({
  timeoutMs: 60_000,
  onProgress: ({ page, of }) => console.log(`page ${page} of ${of}`),
});
console.log(`${state}: ${result?.file ?? "no file"}`);

await worker.stop();
await working;
await client.close();
