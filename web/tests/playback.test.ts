// @vitest-environment node
import { expect, test } from "vitest";
import type { PlayerState } from "../rtc/src/player";
import { Problem } from "../rtc/src/problem";
import type { Live, LiveMedia } from "../src/api/schema";
import { decide, type PlaybackEvent, timersOf } from "../src/play/playback/decide";
import { expectsTracks, planOf } from "../src/play/playback/plan";
import { type Browser, initial, type Page, type Session, type State, type Timer } from "../src/play/playback/state";
import { isUnsettled, viewOf } from "../src/play/playback/view";

const PAGE: Page = {
  choice: "auto",
  turn: 0,
  ready: true,
  stream: undefined,
  replaying: false,
  captionsNeedHls: false,
  hidden: false,
  browser: { webrtc: "video", canDecode: (codec) => codec === "hvc1" },
};
const MEDIA = { video: true, audio: true, webrtc: true, unplayable_video: false, unplayable_audio: false };
const RATES = { at: 0, frames: 7, audioPackets: 50, bytes: 1, lost: 0, width: 0, height: 0, kbps: 1, fps: 7 };
const HEVC = { original_codec: "hvc1" };
const B_FRAMES = { webrtc_from_viewers: 10 };

type Step = (state: State) => PlaybackEvent;
const page =
  (change: Partial<Page>): Step =>
  (state) => ({ type: "page", page: { ...state.page, ...change }, random: 0.5 });
const session =
  (change: Partial<Session>): Step =>
  (state) => ({ type: "session", session: { ...state.session, ...change } });
const after =
  (timer: Timer): Step =>
  () => ({ type: "timeout", timer });

const live = (media: Partial<LiveMedia> | null = {}, more: Partial<Live> = {}) =>
  page({
    stream: {
      live: { epoch: 1, protocol: "rtmp", since: "1", viewers: 0, media: media && { ...MEDIA, ...media }, ...more },
    },
  });
const realTime: Step = (state) => page({ stream: { ...state.page.stream, real_time: true } })(state);
const browser = (webrtc: Browser["webrtc"]) => page({ browser: { ...PAGE.browser, webrtc } });
const offline = page({ stream: {} });
const dropout = page({ stream: { reconnecting: { since: "", until: "" } } });
const ended = page({ stream: { ended: { at: "", reason: "client_left" } } });
const nodeLost = page({ stream: { ended: { at: "", reason: "node_lost" } } });
const rewind = page({ replaying: true, stream: undefined });
const hls = page({ choice: "hls" });
const webrtc = page({ choice: "webrtc" });
const captions = page({ captionsNeedHls: true });
const hidden = page({ hidden: true });
const crowd = live({}, { audience: 300 });

const NOT_LIVE = { state: "waiting", problem: new Problem(409, "stream-not-live", "") } as const;
const becomes = (state: PlayerState) => session({ state, rates: undefined });
const refused = (code: string) => becomes({ state: "refused", problem: new Problem(400, code, "") });
const connecting = becomes({ state: "connecting" });
const blocked = becomes({ state: "blocked" });
const waiting = becomes(NOT_LIVE);
const interrupted = becomes({ ...NOT_LIVE, interrupted: true });
const frames = session({ state: { state: "playing" }, rates: RATES, stalled: false });
const stall = session({ stalled: true });

function run(steps: Step[]): State {
  return steps.reduce((state, step) => {
    const event = step(state);
    const before = JSON.stringify(state);
    const next = decide(state, event);
    expect(JSON.stringify(state)).toBe(before);
    // The driver repeats its events at every render.
    expect(decide(next, event)).toEqual(next);
    return next;
  }, initial(PAGE));
}

const outcome = (state: State) => ({
  ...planOf(state),
  ...viewOf(state),
  unsettled: isUnsettled(state),
  expectsTracks: expectsTracks(state),
  contradictions: state.contradictions,
});
type Row = [string, Step[], Partial<ReturnType<typeof outcome>>];
const check = (...[, steps, expected]: Row) => expect(outcome(run(steps))).toMatchObject(expected);

test.each<Row>([
  ["clean video", [live()], { way: "webrtc" }],
  ["video that WebRTC cannot carry", [live({ webrtc: false })], { way: "hls" }],
  ["the same after its end", [live({ webrtc: false }), ended], { way: "hls" }],
  ["the viewer's choice", [live({ webrtc: false }), webrtc], { way: "webrtc" }],
  ["a rewind", [live({ video: false }), hls, rewind], { way: "recording", audioOnly: false }],
  ["a browser without H.264", [browser("audio"), live()], { way: "hls" }],
  ["audio in that browser", [browser("audio"), live({ video: false })], { way: "webrtc", audioOnly: true }],
  ["audio without WebRTC", [browser("none"), live({ video: false })], { way: "hls", audioOnly: true }],
  ["audio whose video may come", [live({ video: false })], { way: "webrtc", audioOnly: false }],
  ["captions that need HLS", [captions, live({ captions: true })], { way: "hls" }],
  ["captions that the stream lacks", [captions, live()], { way: "webrtc" }],
  ["a codec that decodes", [live(HEVC)], { way: "hls", original: true }],
  ["a codec that does not", [live({ original_codec: "av01" })], { way: "webrtc", original: false }],
  ["HEVC in real time", [live(HEVC), realTime], { way: "webrtc", original: false }],
  ["HEVC without a frame", [live(HEVC), after("hlsStart")], { way: "webrtc" }],
  ["the same by choice of HLS", [hls, live(HEVC), after("hlsStart")], { way: "hls", original: false }],
  ["the same without a copy", [live({ ...HEVC, webrtc: false }), after("hlsStart")], { way: "hls", original: true }],
  ["B-frames for a few", [live(B_FRAMES, { audience: 9 })], { way: "hls" }],
  ["B-frames for many", [live(B_FRAMES, { audience: 10 })], { way: "webrtc" }],
  ["an audience that shrinks", [live(B_FRAMES, { viewers: 10 }), live(B_FRAMES)], { way: "webrtc" }],
  ["the next broadcast", [live(B_FRAMES, { viewers: 10 }), live(B_FRAMES, { since: "2" })], { way: "hls" }],
  ["B-frames in real time", [live(B_FRAMES), realTime], { way: "webrtc" }],
  ["B-frames by WHIP", [live(B_FRAMES, { protocol: "webrtc" })], { way: "webrtc" }],
  ["B-frames from the backup", [live(), live(B_FRAMES, { epoch: 2 })], { way: "webrtc" }],
  ["B-frames that are found late", [live(), live(B_FRAMES)], { way: "hls" }],
  ["a browser without HLS", [live(B_FRAMES), refused("no-hls")], { way: "webrtc" }],
  ["a timeout after the first frame", [live(B_FRAMES), frames, after("hlsStart")], { way: "hls" }],
  ["a blocking network", [live(), blocked], { way: "hls", blocked: true, state: { state: "connecting" } }],
  ["a retry there", [live(), blocked, page({ turn: 1 })], { way: "webrtc", blocked: false }],
  ["a new choice there", [live(), blocked, hls, page({ choice: "auto" })], { way: "webrtc" }],
  ["a refusal there", [live(), blocked, refused("link-invalid")], { way: "hls", blocked: false }],
  ["WebRTC by choice there", [webrtc, live(), blocked], { way: "webrtc", state: { state: "blocked" } }],
  ["a rejected offer", [live(), refused("sdp-unsupported"), connecting], { way: "hls", blocked: false }],
])("the protocol for %s", check);

test.each<Row>([
  ["without a status", [], { ready: false }],
  ["without control-api", [after("status")], { ready: true }],
  ["of a recording", [rewind], { ready: true }],
  ["without an identity", [page({ ready: false }), live()], { ready: false }],
  ["without playable tracks", [live({ video: false, audio: false })], { ready: false, phase: "unplayable" }],
  ["with unknown tracks", [live(null), frames], { deferred: true, flowing: false, expectsTracks: true }],
  ["by choice of WebRTC", [webrtc, live(null), frames], { deferred: false, flowing: false }],
  ["of a WHIP broadcast", [live(null, { protocol: "webrtc" }), frames], { deferred: false, flowing: true }],
  ["if tracks stay unknown", [live(null), after("inspection")], { deferred: false, expectsTracks: false }],
  ["of another encoder", [live(), frames, live(null)], { flowing: true }],
  ["in a crowd", [crowd], { deferred: true }],
  ["at the viewer's turn", [crowd, after("join")], { deferred: false }],
  ["of the crowd's next broadcast", [crowd, after("join"), offline, crowd], { deferred: true }],
  ["before a crowd comes", [live(), crowd], { deferred: false }],
])("the start %s", check);

test.each<Row>([
  ["playback", [live(), frames], { flowing: true, limitation: undefined, unsettled: false, contradictions: 0 }],
  ["silence", [live({ audio: false })], { silent: true }],
  ["missing video", [live(), session({ rates: { ...RATES, frames: 0 } })], { limitation: "awaitingVideo" }],
  ["native HLS", [live(), session({ rates: { ...RATES, frames: 0, audioPackets: 0, played: 1 } })], { flowing: true }],
  ["a short stall", [live(), frames, stall], { flowing: true, frozen: false, unsettled: true }],
  ["a long stall", [live(), frames, stall, after("notice")], { frozen: true, phase: "reconnecting" }],
  ["the next stall", [live(), frames, stall, after("notice"), frames, stall], { frozen: false }],
  ["a dropout", [live(), frames, stall, dropout], { flowing: true, phase: "interrupted", unsettled: true }],
  ["a refusal in a dropout", [dropout, refused("forbidden")], { unsettled: false }],
  ["a dropout's end", [dropout, nodeLost], { phase: "ended" }],
  ["a lost node", [dropout, live(), frames, nodeLost, waiting], { phase: "reconnecting" }],
  ["no comeback", [live(), frames, nodeLost, waiting, after("comeback")], { phase: "ended" }],
  ["the buffer after the end", [live(), frames, ended], { flowing: true }],
  ["its last frame", [live(), frames, ended, stall], { flowing: false, phase: "ended" }],
  ["a rewind", [live(), frames, rewind, connecting], { phase: "loading" }],
  ["an early viewer", [offline, waiting], { phase: "offline", contradictions: 0 }],
  ["a start that only the edge knows", [offline, frames], { contradictions: 1 }],
  ["an end that only the edge knows", [live(), waiting], { contradictions: 1 }],
  ["an interruption at the edge", [live(), interrupted], { contradictions: 0 }],
])("the view of %s", check);

test.each<[Timer, string, Step[], number | undefined]>([
  ["status", "at first", [], 1_000],
  ["inspection", "for unknown tracks", [live(null)], 4_000],
  ["join", "for 100", [live({}, { audience: 150, viewers: 50 })], undefined],
  ["join", "for 300", [crowd], 1_500],
  ["join", "for 100,000", [live({}, { audience: 100_000 })], 7_500],
  ["hlsStart", "while loading", [live(B_FRAMES)], 8_000],
  ["hlsStart", "in a hidden page", [live(B_FRAMES), hidden], undefined],
  ["hlsStart", "while the edge says to wait", [live(B_FRAMES), waiting], undefined],
  ["hlsStart", "without an alternative", [live({ webrtc: false })], undefined],
  ["comeback", "during playback", [live(), frames], undefined],
  ["comeback", "in a stall", [live(), frames, stall], 8_000],
  ["notice", "in a stall", [live(), frames, stall], 1_000],
])("the timer %s %s", (timer, _, steps, ms) => {
  expect(timersOf(run(steps)).get(timer)).toBe(ms);
});
