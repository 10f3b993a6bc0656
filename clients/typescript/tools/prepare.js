// Compiles the package when npm installs it from a clone or a git URL, where the compiler may not be installed yet.
import { execSync } from "node:child_process";
import { existsSync } from "node:fs";

const folder = new URL("..", import.meta.url);

/** @param {string} command gets flags that override those of the application's own npm command */
function npm(command) {
  execSync(`npm ${command} --prefix . --no-global --ignore-scripts`, { cwd: folder, stdio: "inherit" });
}

const needed = ["typescript", "@opentelemetry/api"];
if (!needed.every((name) => existsSync(new URL(`node_modules/${name}`, folder)))) {
  npm("ci --include=dev --include=optional --no-audit --no-fund");
}
npm("run build");
