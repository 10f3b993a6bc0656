import type { RawJson } from "../json.js";

/** The broker's limit for one renewal. */
const MAX_REPORTS = 1000;

/** A renewal ends after the value that reaches this size. */
const MAX_BYTES = 256 << 10;

/** A job as renewals name it. */
export interface Place {
  readonly partitionId: string;
  readonly offset?: number | undefined;
}

/** The progress of one job in a renewal. */
export interface ProgressReport extends Place {
  readonly value: RawJson;
}

/** Returns a text by which places can be compared. */
export function placeKey({ partitionId, offset }: Place): string {
  return `${partitionId} ${offset}`;
}

/** The latest progress of each running job of a lease, until a broker confirms it. */
export class PendingProgress {
  readonly #reports = new Map<string, ProgressReport>();

  /** Whether there is nothing to send. */
  get isEmpty(): boolean {
    return this.#reports.size === 0;
  }

  /** Replaces a job's value. */
  set(place: Place, value: RawJson): void {
    this.#reports.set(placeKey(place), { partitionId: place.partitionId, offset: place.offset, value });
  }

  /** Discards a job's value. */
  delete(place: Place): void {
    this.#reports.delete(placeKey(place));
  }

  /** Returns the reports of the next renewal. They move to the back, so that every job gets a turn. */
  next(): ProgressReport[] {
    const reports: ProgressReport[] = [];
    let bytes = 0;

    for (const [key, report] of [...this.#reports]) {
      if (reports.length === MAX_REPORTS || bytes >= MAX_BYTES) {
        break;
      }
      reports.push(report);
      bytes += Buffer.byteLength(report.value.text);
      this.#reports.delete(key);
      this.#reports.set(key, report);
    }
    return reports;
  }

  /** Discards those of the reports that have not been replaced meanwhile. */
  confirm(reports: readonly ProgressReport[]): void {
    for (const report of reports) {
      if (this.#reports.get(placeKey(report)) === report) {
        this.delete(report);
      }
    }
  }
}
