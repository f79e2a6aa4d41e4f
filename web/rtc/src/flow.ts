/** Tells an encoder's dropout, which a session waits out, from a broken session, which is replaced. Times are of `performance.now()`. */

/** Longer than the frame interval of a 1 fps stream without audio. */
const STALL_TIMEOUT_MS = 1_100;
export const MEDIA_TIMEOUT_MS = 3_000;
/** Covers the default reconnect window of 20 s, and the time that the server takes to notice the loss. */
const DROPOUT_TIMEOUT_MS = 35_000;

export type FlowState = "flowing" | "stalled" | "interrupted";

export class Flow {
  /** `stalled`, and later `interrupted`: the edge sends RTCP but no media. */
  state: FlowState = "flowing";
  #packets = 0;
  #packetAt = 0;
  #decoded = 0;
  #deadline = 0;

  constructor(readonly dropoutTimeoutMs = DROPOUT_TIMEOUT_MS) {}

  /** Gives the session `timeoutMs` to deliver media. */
  expect(now: number, timeoutMs = MEDIA_TIMEOUT_MS): void {
    this.#deadline = now + timeoutMs;
  }

  /** The edge has sent something. `packets` is the total of RTP packets. */
  alive(now: number, packets: number): void {
    if (packets !== this.#packets) this.#packetAt = now;
    this.#packets = packets;
    const silence = now - this.#packetAt;
    const stalled = silence > STALL_TIMEOUT_MS;
    if (stalled !== (this.state !== "flowing")) this.expect(now, stalled ? this.dropoutTimeoutMs : MEDIA_TIMEOUT_MS);
    this.state = silence > MEDIA_TIMEOUT_MS ? "interrupted" : stalled ? "stalled" : "flowing";
  }

  /** Nothing at all arrives, which says nothing about the encoder. */
  unreachable(now: number): void {
    if (this.state === "interrupted") return;
    this.state = "stalled";
    this.#packetAt = now - STALL_TIMEOUT_MS - 1;
    this.expect(now, this.dropoutTimeoutMs);
  }

  /** Takes the total of decoded frames and audio packets, and returns whether it has grown. */
  decoded(now: number, total: number): boolean {
    const grown = total !== this.#decoded;
    this.#decoded = total;
    if (grown && this.state === "flowing") this.expect(now);
    return grown;
  }

  broken(now: number): boolean {
    return now > this.#deadline;
  }
}
