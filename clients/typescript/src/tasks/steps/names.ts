import { createHash } from "node:crypto";
import { MAX_NAME_BYTES } from "./api.js";

/** The length of the digest that stands for the end of a long name. */
const DIGEST_LENGTH = 16;

/** The names that one run has used. Each try of a step has its own key, under which its outcome is stored. */
export class Names {
  readonly #keys = new Set<string>();
  readonly #tries = new Map<string, number>();
  /** The steps whose latest try has thrown. */
  readonly #failed = new Set<string>();

  /** Returns the key of a step's next try, or undefined if the name is taken. */
  takeForStep(name: string): string | undefined {
    if (!this.#failed.delete(name)) {
      return this.take(name);
    }

    const tries = (this.#tries.get(name) ?? 1) + 1;
    this.#tries.set(name, tries);
    return this.take(withSuffix(name, tries));
  }

  /** Returns the name, or undefined if it is taken. */
  take(name: string): string | undefined {
    if (this.#keys.has(name)) {
      return undefined;
    }
    this.#keys.add(name);
    return name;
  }

  /** Lets a step that has thrown be tried again. */
  release(name: string): void {
    this.#failed.add(name);
  }
}

/** Returns the name of a step or wait as errors show it. */
export function quote(name: string): string {
  return JSON.stringify(String(name));
}

/** Returns the name of the pause between the repeats of a step's try. */
export function keyOfPause(key: string): string {
  return withSuffix(key, "retry");
}

/** Jobs outlive releases, so this derivation must not change. */
function withSuffix(name: string, label: number | string): string {
  const key = `${name}#${label}`;
  if (Buffer.byteLength(key) <= MAX_NAME_BYTES) {
    return key;
  }

  const suffix = `~${createHash("sha256").update(name).digest("hex").slice(0, DIGEST_LENGTH)}#${label}`;
  const { read } = new TextEncoder().encodeInto(name, new Uint8Array(MAX_NAME_BYTES - suffix.length));
  return name.slice(0, read) + suffix;
}
