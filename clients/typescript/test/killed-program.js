// A worker that kills itself once at each of some places. It notes its effects in a file. Its argument is JSON.
import { appendFileSync, readFileSync } from "node:fs";
import { Client, DeadLetter } from "waggle";
import { App } from "waggle/tasks";

const { urls, name, file, deaths } = JSON.parse(process.argv.at(-1));
const app = new App(name, { client: new Client({ urls }), logger: { warn() {}, error() {} } });

function note(effect) {
  appendFileSync(file, `${effect}\n`);
}

function mayDie(place) {
  if (deaths.includes(place) && !readFileSync(file, "utf8").includes(`died ${place}\n`)) {
    note(`died ${place}`);
    process.kill(process.pid, "SIGKILL");
  }
}

function undo(value) {
  mayDie(`undoing ${value}`);
  note(`undo ${value}`);
}

app.task("a", async (_, job) => {
  for (let n = 0; n < 3; n++) {
    const { value } = await Promise.race([job.receive(`event ${n}`, "a"), job.sleep(`idle ${n}`, 3_600_000)]);
    mayDie(`with ${value}`);
    await job.step(`handle ${n}`, { undo }, () => note(`handle ${value}`) ?? value);
  }
  throw new DeadLetter("rejected");
});

await app.worker({ leaseMs: 2000 }).run();
