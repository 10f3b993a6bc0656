// Keeps a worker's topics and filter stored in its group, and logs conflicts with other workers.
import { ConflictError, FilterConflictError, UnavailableError, UnsupportedError } from "../errors.js";
import { sleep } from "../wait.js";
import { type Filter, type GroupApi, isPermanent } from "./api.js";
import { exponentialDelayMs, type Settings } from "./options.js";

const CHECK_INTERVAL_MS = 5000;
/** Takes the place of the interval if a pop shows a change. */
const CHECK_GAP_MS = 1000;

const CONFLICT =
  "filter conflict: the group's filter applies to all its workers, so jobs are skipped or reach the wrong handler";
const REPLACED = "replaced the group's filter, which conflicts with any worker that still uses it";
const REMEDY =
  "unless a deploy is changing the filter, use one group for each filter, or give all workers the same one";

/** Reports whether there are topics or an expression. */
export function hasFilter({ topics, filter }: Filter): boolean {
  return Boolean(topics?.length || filter);
}

/** Joins the group. It retries until that succeeds, a broker refuses it, or the signal is aborted. */
export async function declareFilter(api: GroupApi, settings: Settings, signal: AbortSignal): Promise<void> {
  for (let attempt = 1; !signal.aborted; attempt++) {
    try {
      await join(api, settings, signal);
      return;
    } catch (error) {
      if (signal.aborted) {
        return;
      }
      if (isPermanent(error) || error instanceof ConflictError) {
        throw error;
      }
      settings.logger.warn("joining the group failed; retrying", { error });
    }

    await pause(exponentialDelayMs(attempt, 100, 5000), signal);
  }
}

/** Leaves most failures of a worker without a filter to its pops, which meet them too. */
async function join(api: GroupApi, settings: Settings, signal: AbortSignal): Promise<void> {
  const mustStore = hasFilter(settings) || settings.replaceFilter;
  try {
    const joined = await api.join(signal);
    if (!joined && mustStore) {
      await replaceFilter(api, settings, signal);
    }
  } catch (error) {
    const isRefusal = error instanceof FilterConflictError || error instanceof UnsupportedError;
    if (mustStore || isRefusal || error instanceof UnavailableError) {
      throw error;
    }
  }
}

/** For brokers that cannot refuse a conflict. Warns if the group had another filter. */
async function replaceFilter(api: GroupApi, settings: Settings, signal: AbortSignal): Promise<void> {
  // The group may be new, and the next request reports other failures.
  const stored = await api.storedFilter(signal).catch(() => ({}));
  await api.storeFilter(signal);

  const own = describeFilter(settings);
  const previous = describeFilter(stored);
  if (hasFilter(stored) && previous !== own) {
    settings.logger.warn(`${REPLACED}; ${REMEDY}`, { own, previous });
  }
}

/**
 * Restores a lost filter and logs conflicts, until the signal is aborted. It sends nothing while neither the worker nor
 * its group has a filter.
 */
export async function watchFilter(
  api: GroupApi,
  settings: Settings,
  signal: AbortSignal,
  intervalMs = CHECK_INTERVAL_MS,
): Promise<void> {
  const gapMs = Math.min(CHECK_GAP_MS, intervalMs);
  let logged = "";

  while (!signal.aborted) {
    const { version } = api.filterHint;
    if (hasFilter(settings) || version !== "") {
      logged = await checkFilter(api, settings, signal, logged).catch(() => logged); // the pops report outages
      await pause(gapMs, signal);
    }
    await api.filterHint.awaitChange(version, intervalMs - gapMs, signal);
  }
}

/** Describes the filters that conflict with the worker's, and logs them if they differ from `logged`. */
async function checkFilter(api: GroupApi, settings: Settings, signal: AbortSignal, logged: string): Promise<string> {
  const { stored, workers } = await api.announceFilter(signal);

  // A different filter is kept, since a newer version of the application may have set it.
  if (hasFilter(settings) && !hasFilter(stored)) {
    await restoreFilter(api, settings, signal);
    return logged;
  }

  // A worker without a filter accepts the group's, unless another worker expects it.
  const own = describeFilter(settings);
  const applied = describeFilter(stored);
  const conflicting = new Set(workers.map(describeFilter));
  if (hasFilter(settings)) {
    conflicting.add(applied);
  }
  conflicting.delete(own);

  const others = [...conflicting].sort().join("; ");
  if (others !== "" && others !== logged) {
    settings.logger.warn(`${CONFLICT}; ${REMEDY}`, { own, others, applied });
  }
  return others;
}

/** A pop creates a deleted group again, but without its settings. */
async function restoreFilter(api: GroupApi, settings: Settings, signal: AbortSignal): Promise<void> {
  settings.logger.warn("the group has lost its filter and receives all messages; setting it again", {});
  try {
    await api.storeFilter(signal);
  } catch (error) {
    if (!signal.aborted) {
      settings.logger.error("setting the filter failed; retrying", { error });
    }
  }
}

/** Returns a text that does not depend on the order or repetitions of topics. */
function describeFilter({ topics, filter }: Filter): string {
  const parts: string[] = [];
  if (topics?.length) {
    parts.push(`topics ${JSON.stringify([...new Set(topics)].sort())}`);
  }
  if (filter) {
    parts.push(`filter ${JSON.stringify(filter)}`);
  }
  return parts.join(" and ") || "no filter";
}

/** Reports whether the delay passed before the signal was aborted. */
function pause(delayMs: number, signal: AbortSignal): Promise<boolean> {
  return sleep(delayMs, signal).then(
    () => true,
    () => false,
  );
}
