// A broker that one test starts with its own flags.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { databaseUrl, uniqueName } from "./cluster.js";
import { until } from "./worker-support.js";

/** A new broker first creates its schema. */
const START_MS = 120_000;

/** Starts a broker as a cluster of its own. Returns its URL, and the program and variables for commands. */
export function startBroker(t, ...flags) {
  return start(t, uniqueName().slice(0, 20), [...flags, "--mesh", "off"]);
}

/** Starts brokers as a cluster of their own. Each is as from startBroker, and has its `process`. */
export async function startCluster(t, count) {
  const schema = uniqueName().slice(0, 20);
  const brokers = [];
  while (brokers.length < count) {
    brokers.push(await start(t, schema, ["--mesh-listen", "127.0.0.1:0"]));
  }
  return brokers;
}

async function start(t, schema, flags) {
  const program = process.env.WAGGLE_TEST_PROGRAM;
  const env = { WAGGLE_DATABASE_URL: databaseUrl(), WAGGLE_SCHEMA: schema };
  const broker = spawn(program, ["serve", ...flags, "--listen", "127.0.0.1:0"], { env });
  const closed = once(broker, "close");
  const lines = [];
  for (const output of [broker.stdout, broker.stderr]) {
    createInterface(output).on("line", (line) => lines.push(line));
  }
  t.after(async () => {
    broker.kill("SIGKILL");
    await closed;
  });

  const listening = await until(() => {
    assert.equal(broker.exitCode, null, lines.join("\n"));
    return lines.find((line) => line.includes('"msg":"listening"'));
  }, START_MS);
  const urls = JSON.parse(listening).url;
  await until(async () => (await fetch(`${urls}/health/ready`)).ok, START_MS);

  return { urls, program, env, process: broker };
}
