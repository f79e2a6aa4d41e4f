import Hls from "hls.js/light";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { loadFeed } from "../src/play/hls-feed";
import { RecordingPlayer } from "../src/play/recording";

let video: HTMLVideoElement;
let attached: Hls[];
const sources = () => [...video.querySelectorAll("source")];

beforeEach(() => {
  attached = [];
  video = Object.assign(document.createElement("video"), { webkitShowPlaybackTargetPicker() {} });
  vi.spyOn(video, "canPlayType").mockReturnValue("maybe");
  vi.spyOn(Hls, "isSupported").mockReturnValue(true);
  vi.spyOn(Hls.prototype, "loadSource").mockReturnValue();
  // This is what hls.js does with a managed media source.
  vi.spyOn(Hls.prototype, "attachMedia").mockImplementation(function (this: Hls) {
    attached.push(this);
    video.append(document.createElement("source"));
    video.disableRemotePlayback = true;
  });
});
afterEach(() => vi.unstubAllGlobals());

async function detachFrom(source: string | undefined): Promise<void> {
  vi.spyOn(video, "currentSrc", "get").mockReturnValue(source ?? "");
  attached[0]?.detachMedia();
  await Promise.resolve();
}
const pickReceiver = () => detachFrom(sources()[1]?.src);

async function playLive() {
  const lost = vi.fn();
  const attach = await loadFeed();
  return { lost, feed: attach(video, "/live/cam1.m3u8?segments=short&token=t", false, lost) };
}

test("a live stream stays on the receiver until it fails, and then leaves no source", async () => {
  const { feed, lost } = await playLive();
  const load = vi.spyOn(video, "load");
  const destroy = vi.spyOn(Hls.prototype, "destroy");
  expect(video.disableRemotePlayback).toBe(false);
  await pickReceiver();
  await Promise.resolve();
  expect(sources()[1]?.src).toMatch(/cam1\.m3u8\?token=t$/);
  expect(video.hasAttribute("src")).toBe(false);
  expect(feed.hls).toBeUndefined();
  expect(load).not.toHaveBeenCalled();
  expect(lost).not.toHaveBeenCalled();
  sources()[1]?.dispatchEvent(new Event("error"));
  expect(lost).toHaveBeenCalledOnce();
  feed.destroy();
  expect(sources()).toEqual([]);
  expect(destroy).toHaveBeenCalledOnce();
});

test("any other detach ends a live session", async () => {
  const { feed, lost } = await playLive();
  await detachFrom("blob:media");
  expect(lost).toHaveBeenCalledOnce();
  feed.destroy();
});

test("a recording continues on the receiver from its position", async () => {
  vi.stubGlobal("fetch", async () => new Response("#EXTM3U\n"));
  const options = { audio: 0, token: async () => "t", onState() {}, onRates() {} };
  const player = new RecordingPlayer(video, "cam1", { id: "r1", position: 42 }, options);
  await vi.waitUntil(() => sources().length === 2, 15_000);
  expect(video.disableRemotePlayback).toBe(false);
  await pickReceiver();
  await vi.waitUntil(() => video.src, 15_000);
  expect(video.src).toMatch(/r1\.m3u8.*token=t/);
  expect(sources()).toEqual([]);
  expect(attached).toHaveLength(1);
  video.dispatchEvent(new Event("loadeddata"));
  expect(video.currentTime).toBe(42);
  player.stop();
});
