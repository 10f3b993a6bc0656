// The settings of a consumer group on one queue.
import { checkOptions, checkText, type OptionNames } from "./check.js";
import { brokerTooOld, WaggleError } from "./errors.js";
import { stringifyJson } from "./json.js";
import type { TransportResponse } from "./request.js";
import { type CallOptions, pathSegment, readJson, type Transport } from "./transport.js";
import { type Delivery, QUEUE_MODE } from "./worker/options.js";

const SETTINGS: OptionNames<GroupSettings> = {
  delivery: true,
  maxInFlight: true,
  ratePerSecond: true,
  paused: true,
  topics: true,
  filter: true,
  maxOpen: true,
  fair: true,
  maxInFlightPerPartition: true,
  historySeconds: true,
};

/** A group's settings. They have the names and units of the HTTP API. */
export interface GroupSettings {
  /** What stays in order. `maxInFlight` and the last four settings need "key" or "message". */
  delivery: Delivery;
  /** Limits the leased jobs over all workers. The default, 0, is no limit. */
  maxInFlight: number;
  /** Limits the deliveries over all workers. It may be a fraction. The default, 0, is no limit. */
  ratePerSecond: number;
  /** Stops deliveries to the group. The default is false. */
  paused: boolean;
  /** Patterns of which the `waggle-topic` header must match one. The default is none. */
  topics: readonly string[];
  /** An RFC 9535 expression that a message must satisfy. The default is none. */
  filter: string;
  /** Limits the jobs that are leased, or wait for a retry or their key, up to 5,000,000. The default is 150,000. */
  maxOpen: number;
  /** Splits each pop evenly over the partitions with work. The default is false. */
  fair: boolean;
  /** Limits the leased jobs of each partition. The default, 0, is no limit. */
  maxInFlightPerPartition: number;
  /** How long results, progress and attempts are kept, up to 30 days. The default, 0, keeps none. */
  historySeconds: number;
}

/** Changes to a group's settings. An absent setting keeps its value, and null restores the default. */
export type GroupChanges = { [Name in keyof GroupSettings]?: GroupSettings[Name] | null | undefined };

/** The options of `Queue.configureGroup`. */
export interface ConfigureGroupOptions extends GroupChanges, CallOptions {
  /** The consumer group. The default is the queue's unnamed group, as for a worker. */
  group?: string | undefined;
  /** Starts a new group at the end of the queue. By default, it starts at the oldest message. */
  skipExisting?: boolean | undefined;
}

/** Checks the option `group`, and applies its default. */
export function groupName(group: string | undefined): string {
  return checkText("group", group ?? "") || QUEUE_MODE;
}

/** Returns the path of a group's settings. Throws if a URL cannot hold one of the names. */
export function groupPath(queue: string, group: string): string {
  return `/api/v1/consumer-groups/${pathSegment(group)}/queues/${pathSegment(queue)}`;
}

/** Stores the changes, and returns all settings. */
export async function configureGroup(
  transport: Transport,
  queue: string,
  options: ConfigureGroupOptions,
): Promise<GroupSettings> {
  checkOptions(options, { ...SETTINGS, group: true, skipExisting: true, signal: true });
  const { group, skipExisting, signal, ...changes } = options;
  const path = groupPath(queue, groupName(group));
  // With "auto", the group's first worker chooses. Brokers up to 0.7.0 take it for "all".
  const body = stringifyJson({ ...changes, subscriptionMode: skipExisting ? "new" : "auto" });

  let response: TransportResponse;
  try {
    response = await transport.request({ method: "PUT", path, body, affinity: queue, signal, repeatable: true });
  } catch (error) {
    throw error instanceof WaggleError && error.status === 405 ? brokerTooOld("it has no group settings") : error;
  }

  const stored = readJson<GroupSettings>(response, ({ delivery }) => typeof delivery === "string");
  const names = Object.keys(SETTINGS) as (keyof GroupSettings)[];
  const ignored = names.filter((name) => changes[name] && stored[name] === undefined);
  if (ignored.length > 0) {
    throw brokerTooOld(`it ignored ${ignored.join(", ")}, and applied only the other settings`);
  }
  return stored;
}
