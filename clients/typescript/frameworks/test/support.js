// Runs applications as processes.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { dirname } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { brokerUrls, databaseUrl } from "../../test/cluster.js";

/** Starts a program, given by its absolute path, in its own folder. */
export function startApp(t, path, queue) {
  const env = { WAGGLE_URL: brokerUrls().join(), DATABASE_URL: databaseUrl(), QUEUE: queue };
  const child = spawn(process.execPath, [path], { env, cwd: dirname(path), timeout: 60_000, killSignal: "SIGKILL" });
  const closed = once(child, "close");
  const errors = text(child.stderr);
  t.after(async () => {
    child.kill("SIGKILL");
    assert.equal(await errors, "");
  });

  const lines = [];
  createInterface(child.stdout).on("line", (line) => lines.push(line));
  return {
    /** Returns the rest of each line that begins with the word. */
    printed: (word) => lines.filter((line) => line.startsWith(word)).map((line) => line.slice(word.length + 1)),

    /** Sends SIGTERM, and requires that the program exits by itself. */
    async stop() {
      child.kill("SIGTERM");
      assert.deepEqual(await closed, [0, null], await errors);
    },
  };
}
