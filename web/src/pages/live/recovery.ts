/** Reopens a camera or microphone that the system took away: for another app, a call, or while the page was in the background. */

/** Somebody who returns later than this does not expect to be on air. */
const RECOVERY_TIMEOUT_MS = 30_000;
const RETRY_INTERVAL_MS = 1_000;

/** Calls `attempt`, one call at a time, until `stop()`. Calls `giveUp` after the timeout, even if an attempt is pending. */
export class Recovery {
  /** Wall-clock time, because timers stand still while a phone sleeps. */
  #deadline = Date.now() + RECOVERY_TIMEOUT_MS;
  #timer = setInterval(() => this.retry(), RETRY_INTERVAL_MS);
  #pending = false;

  constructor(
    private readonly attempt: () => Promise<void>,
    private readonly giveUp: () => void,
    private readonly presenting: boolean,
  ) {}

  get expired(): boolean {
    return Date.now() > this.#deadline;
  }

  retry(): void {
    if (this.expired) this.giveUp();
    // Phones give no camera to a hidden page. A presenter's tab is hidden for the whole talk, so it has to try.
    else if (!this.#pending && (this.presenting || !document.hidden)) {
      this.#pending = true;
      void this.attempt().finally(() => {
        this.#pending = false;
      });
    }
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}
