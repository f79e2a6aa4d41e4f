/** What a viewer concludes from its statistics, which it reads once a second. */
import type { Rates } from "./stats.js";

/** Loss counts if it occurs in this many of the recent readings. */
const LOSSY_READINGS_MIN = 2;
const RECENT_READINGS = 5;
/** From this round trip on, a single retransmission freezes the video visibly, so the first loss counts. */
const LONG_RTT_MS = 100;
/** The jitter buffer leaves time for this many retransmissions of a packet. */
const RETRANSMISSIONS = 3;
/** Browsers repeat a NACK this long after its round trip. */
const NACK_DELAY_MS = 30;
const TARGET_MAX_MS = 1_000;
/** After this long without loss, the target shrinks by a share with each reading. */
const HOLD_MS = 20_000;
const DECAY = 0.9;
const TARGET_MIN_MS = 30;

/** Lengthens the jitter buffer under loss, so that retransmitted packets arrive in time, and shortens it again. */
export class JitterTarget {
  #recent: boolean[] = [];
  #nacks = 0;
  #lossAt = 0;
  #target = 0;

  /** Returns the value for `jitterBufferTarget`: milliseconds, or `null` to leave it to the browser. */
  update({ at, nacks = 0, rtt = 0 }: Rates): number | null {
    this.#recent = [...this.#recent, nacks > this.#nacks].slice(-RECENT_READINGS);
    this.#nacks = nacks;
    if (this.#recent.filter(Boolean).length >= (rtt < LONG_RTT_MS ? LOSSY_READINGS_MIN : 1)) {
      this.#lossAt = at;
      const needed = Math.min(TARGET_MAX_MS, RETRANSMISSIONS * (rtt + NACK_DELAY_MS));
      this.#target = Math.max(needed, this.#target * DECAY);
    } else if (at - this.#lossAt > HOLD_MS) {
      this.#target *= DECAY;
    }
    return this.#target < TARGET_MIN_MS ? null : Math.round(this.#target);
  }
}

/** A bad phase drops this many frames within a few readings. More in one reading mean a hidden or overloaded page. */
const PHASE_DROPS_MIN = 3;
const PHASE_DROPS_MAX = 6;
const PHASE_READINGS = 3;
/** Half a frame at 30 fps. */
const PHASE_SHIFT_MS = 16;
/** Chromium counts this in `jitterBufferTarget`, but not in the target that its statistics report. */
const RENDER_DELAY_MS = 10;
/** A shift also keeps the delay from falling, so it ends after this time. */
const PHASE_HOLD_MS = 30_000;

/**
 * Chromium decodes on a 64 Hz clock, and may paint 30 fps video only 30 times a second. While frames fall due just as it paints, it drops
 * up to four a second, possibly for minutes. Half a frame more or less of playout delay ends that.
 */
export class PaintPhase {
  #before = { dropped: 0, count: 0, targetSeconds: 0 };
  #recentDrops: number[] = [];
  #target = 0;
  #shiftedAt = 0;

  /** Takes the element's total of dropped frames. Returns the least playout delay for video, in milliseconds. */
  update({ at, waited, targetSeconds = 0 }: Rates, dropped: number): number {
    if (at - this.#shiftedAt > PHASE_HOLD_MS) this.#target = 0;
    const before = this.#before;
    const count = waited?.count ?? 0;
    this.#before = { dropped, count, targetSeconds };
    const drops = dropped - before.dropped;
    const isUsable = before.targetSeconds > 0 && count > before.count && drops <= PHASE_DROPS_MAX;
    this.#recentDrops = isUsable ? [...this.#recentDrops, drops].slice(-PHASE_READINGS) : [];
    if (this.#recentDrops.reduce((sum, each) => sum + each, 0) < PHASE_DROPS_MIN) return this.#target;
    this.#recentDrops = [];
    const reportedMs = (1_000 * (targetSeconds - before.targetSeconds)) / (count - before.count);
    const shifted = reportedMs + RENDER_DELAY_MS + PHASE_SHIFT_MS;
    // Shifts alternate in direction, so that they never add up.
    this.#target = this.#target > 0 ? 0 : Math.min(TARGET_MAX_MS, Math.round(shifted));
    this.#shiftedAt = at;
    return this.#target;
  }
}

/** Losing one packet for each this many bytes is about 15%. */
const BYTES_PER_LOSS_MAX = 6_000;
/** The edge then sends less, so the loss ends although the link stays slow. */
const CONGESTION_MEMORY_MS = 300_000;
/** Video is choppy if one of this many readings has less than half the usual frame rate, or only keyframes. */
const CHOPPY_WINDOW = 3;
const KEYFRAMES_FPS_MAX = 2;
/** More than it takes to recover from an outage. */
const CHOPPY_READINGS_MIN = 6;

/** Tells when the connection is too slow for the video: after heavy loss it stays choppy, while data keeps arriving. */
export class SlowLink {
  #before: Rates | undefined;
  #congestedAt = Number.NEGATIVE_INFINITY;
  #recentFps: number[] = [];
  #usualFps = 0;
  #choppy = 0;

  update(now: Rates): boolean {
    const before = this.#before ?? now;
    this.#before = now;
    if ((now.lost - before.lost) * BYTES_PER_LOSS_MAX > now.bytes - before.bytes) this.#congestedAt = now.at;
    this.#recentFps = [...this.#recentFps, now.fps].slice(-CHOPPY_WINDOW);
    const least = Math.min(...this.#recentFps);
    this.#usualFps = Math.max(this.#usualFps, least);
    const isChoppy = least <= KEYFRAMES_FPS_MAX || least < this.#usualFps / 2;
    this.#choppy = isChoppy && now.kbps > 0 && now.width > 0 ? this.#choppy + 1 : 0;
    return this.#choppy >= CHOPPY_READINGS_MIN && now.at - this.#congestedAt < CONGESTION_MEMORY_MS;
  }
}
