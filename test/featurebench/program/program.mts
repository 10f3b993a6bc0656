// The TypeScript column of test/featurebench, which describes its arguments.
import { randomBytes } from "node:crypto";
import { createRequire } from "node:module";
import { isDeepStrictEqual } from "node:util";
import { Client, type Job, Worker } from "waggle";
import { App } from "waggle/tasks";

type Named = { name: string };
type Body = { name: string; text: string };
/** Uses a feature once, and checks the outcome. */
type Call = (input: string) => Promise<void>;

const NAMESPACE = "bench";
const PAGE_SIZE = 100;

const client = new Client({ urls: process.env.WAGGLE_URL ?? "" });
const app = new App("typescript", { client });

const echo = app.task("echo", ({ name }: Named) => name);
const threeSteps = app.task("three_steps", async ({ name }: Named, job) => {
  const first = await job.step("a", () => `${name}a`);
  const second = await job.step("b", () => `${first}b`);
  return job.step("c", () => `${second}c`);
});
const wait = app.task("wait", ({ name }: Named, job) => job.waitFor<string>(name, { timeoutMs: 3_600_000 }));
const double = app.task("double", ({ n }: { n: number }) => 2 * n);
const total = app.task("total", async (_: object, job) => {
  const doubled = await job.outcomes(double);
  return doubled.results().reduce((sum, n) => sum + n, 0);
});
const mark = app.task("mark", async ({ name }: Named) => {
  await client.kv(NAMESPACE).increment(name);
});

function expect(got: unknown, want: unknown): void {
  if (!isDeepStrictEqual(got, want)) {
    throw new Error("wrong outcome", { cause: { got, want } });
  }
}

async function expectResult(submitted: Promise<{ result(): Promise<unknown> }>, want: unknown): Promise<void> {
  const handle = await submitted;
  expect(await handle.result(), want);
}

async function resume(input: string): Promise<void> {
  const [name = "", handle = ""] = input.split(" ");
  await app.signal(name, name);
  expect(await wait.handle(handle).result(), name);
}

function runFlow(size: number): Promise<void> {
  const jobs = Array.from({ length: size }, (_, n) => double.job({ n }));
  return expectResult(app.flow(jobs).andThen(total.job({})).submit(), size * (size - 1));
}

async function listJobs(): Promise<void> {
  const tasks = [];
  for await (const job of app.jobs()) {
    tasks.push(job.task);
    if (tasks.length === PAGE_SIZE) {
      break;
    }
  }
  expect(tasks, Array(PAGE_SIZE).fill("echo"));
}

async function transact(name: string): Promise<void> {
  const committed = await client
    .transaction()
    .send("typescript.invoices", { name }, { key: "k" })
    .kvIncrement(NAMESPACE, name)
    .commit();
  const [counted] = committed.kv;
  expect([committed.sends.length, counted && "value" in counted && counted.value], [1, 1]);
}

const calls: Record<string, Call> = {
  result: (name) => expectResult(echo.submit({ name }), name),
  unique: (name) => expectResult(echo.submit({ name }, { unique: name }), name),
  delayed: (name) => expectResult(echo.submit({ name }, { delayMs: 50 }), name),
  steps: (name) => expectResult(threeSteps.submit({ name }), `${name}abc`),
  signal: resume,
  "flow-10": () => runFlow(10),
  "flow-1000": () => runFlow(1000),
  list: listJobs,
  "kv-get": async (key) => expect((await client.kv(NAMESPACE).get(key))?.value, 1),
  "kv-put": async (key) => expect((await client.kv(NAMESPACE).put(key, 1)).applied, true),
  "kv-increment": async (key) => expect((await client.kv(NAMESPACE).increment(key)).value, 1),
  transaction: transact,
};

async function measure(inputs: string[], call: Call): Promise<void> {
  for (const input of inputs) {
    const began = performance.now();
    await call(input);
    console.log(performance.now() - began);
  }
}

async function measureOutbox(inputs: string[]): Promise<void> {
  // The package is installed with the SDK's tools, and only `require` reads NODE_PATH.
  const pg: typeof import("pg") = createRequire(import.meta.url)("pg");
  const connection = new pg.Client({ connectionString: process.env.DATABASE_URL });
  await connection.connect();

  await measure(inputs, async (name) => {
    await connection.query("begin");
    await mark.submitIn(connection, { name });
    await connection.query("commit");
  });
  await connection.end();
}

/** Sends random texts to a worker in this process, which starts beside the first send. */
async function measureBodies(size: number, inputs: string[]): Promise<void> {
  const text = randomBytes((size * 3) / 4).toString("base64");
  const bodies = client.queue<Body>("typescript.bodies");
  let received = Promise.withResolvers<Body>();

  const receive = (job: Job<Body>) => received.resolve(job.data);
  const worker = new Worker(client, "typescript.bodies", receive, { group: "bench" });
  const working = worker.run();

  await measure(inputs, async (name) => {
    received = Promise.withResolvers();
    await bodies.send({ name, text }, { key: "k" });
    expect(await received.promise, { name, text });
  });
  await worker.stop();
  await working;
}

const [row = "", ...inputs] = process.argv.slice(2);
const call = calls[row];
if (call) {
  await measure(inputs, call);
} else if (row === "outbox") {
  await measureOutbox(inputs);
} else if (row.startsWith("body-")) {
  await measureBodies(Number(row.slice("body-".length)), inputs);
} else if (row === "work") {
  const worker = app.worker();
  process.once("SIGTERM", () => worker.stop());
  await worker.run();
}
