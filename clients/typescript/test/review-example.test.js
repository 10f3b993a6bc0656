// Compiles examples/review, and runs its tests as part of this suite.
import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";

const example = new URL("../../../examples/review/", import.meta.url);
const tsc = fileURLToPath(new URL("../node_modules/.bin/tsc", import.meta.url));

execFileSync(tsc, ["--project", fileURLToPath(example)], { stdio: "inherit" });
await import(new URL("dist/review.test.mjs", example));
