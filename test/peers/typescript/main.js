// Runs the producers and workers of one system for ../ordinarynode.go. Its argument is the setup as JSON.
//
// It reads commands from standard input and writes events to standard output, one JSON object a line. The harness plans
// the sends and is the handler of every job. Any failure ends the process.
import { createInterface } from "node:readline";

const setup = JSON.parse(process.argv[2]);
const { connect } = await import(`./${setup.system}.js`);
const system = await connect(setup);

/** Ends each running handler, by the number of its call. */
const running = new Map();
let calls = 0;

function emit(event) {
  process.stdout.write(`${JSON.stringify(event)}\n`);
}

function handle({ data }) {
  const id = ++calls;
  emit({ id, job: data });
  return new Promise((resolve) => running.set(id, resolve));
}

async function execute(command) {
  switch (command.verb) {
    case "finish":
      running.get(command.id)();
      running.delete(command.id);
      return;
    case "send":
      await system.send(command.producer, command.queue, command.items);
      break;
    case "prepare":
      await system.prepare();
      break;
    case "work":
      await system.work(command.concurrency, handle);
      break;
    case "stop":
      await system.stop();
      break;
  }
  emit({ id: command.id });
}

createInterface(process.stdin)
  .on("line", (line) => void execute(JSON.parse(line)))
  .on("close", () => process.exit());
