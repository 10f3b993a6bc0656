// Compiles the package when npm installs it from a clone or a git URL, where the compiler may not be installed yet.
import { execSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

const BUILD_PACKAGES = ["typescript", "rolldown", "@types/node", "@opentelemetry/api"];

const folder = dirname(import.meta.dirname);
const modules = join(folder, "node_modules");

/**
 * @param {string} command gets flags that override those of the application's own npm command
 * @param {string} cwd
 */
function npm(command, cwd) {
  execSync(`npm ${command} --prefix . --no-global --ignore-scripts`, { cwd, stdio: "inherit" });
}

/** Installs the locked versions of what the build needs. The linter and the tests' packages are far larger. */
function installBuildPackages() {
  const manifest = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  const devDependencies = Object.fromEntries(BUILD_PACKAGES.map((name) => [name, manifest.devDependencies[name]]));
  const work = mkdtempSync(join(folder, ".prepare-"));

  try {
    writeFileSync(join(work, "package.json"), JSON.stringify({ devDependencies }));
    cpSync(join(folder, "package-lock.json"), join(work, "package-lock.json"));
    npm("ci --include=dev --include=optional --no-audit --no-fund", work);

    rmSync(modules, { recursive: true, force: true });
    renameSync(join(work, "node_modules"), modules);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

if (!BUILD_PACKAGES.every((name) => existsSync(join(modules, name)))) {
  installBuildPackages();
}
npm("run build", folder);
