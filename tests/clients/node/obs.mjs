/**
 * Publishes the way OBS Studio does (plugins/obs-webrtc/whip-output.cpp): libdatachannel, the stack inside OBS; an offer without any
 * candidate; one POST that follows redirects and takes 201 only, 8 s; a Location that does not start with `http` is a path at the root of
 * the host; no PATCH; a DELETE that wants 200. The media are a real encoder's RTP packets.
 *
 * With more than one layer it is OBS 32 with simulcast: layers named from 0 on, the largest first, the picture's sources told apart by header
 * extensions alone, and an answer that takes fewer layers ends it.
 *
 *     node obs.mjs LAYERS URL SECONDS [TOKEN]
 *
 * Prints one JSON line: {"frames_video", "frames_audio", "state", "delete"}; frames are packets that libdatachannel took.
 */
import { spawn } from "node:child_process";
import dgram from "node:dgram";
import { once } from "node:events";
import nd from "node-datachannel";

const [layers, url, seconds = "5", token] = process.argv.slice(2);
const POST_MS = 8_000;
const CONNECT_MS = 10_000;
const OPUS = { type: 111, ssrc: 1111 };
/** One for each layer; `extension` is what names it in a packet: RFC 8285's one-byte form of its mid (1) and its rid (2). */
const H264 = Array.from({ length: Number(layers) }, (_, rid) => ({
  type: 96,
  ssrc: 2222 + rid,
  extension: Buffer.from([0xbe, 0xde, 0, 1, 0x10, "1".charCodeAt(0), 0x20, String(rid).charCodeAt(0)]),
}));

const sleep = (ms) => new Promise((done) => setTimeout(done, ms));
const headers = (more) => ({ ...(token ? { Authorization: `Bearer ${token}` } : {}), ...more });

function tracks(pc) {
  const audio = new nd.Audio("0", "SendOnly");
  audio.addOpusCodec(OPUS.type);
  audio.addSSRC(OPUS.ssrc, "obs", "obs", "obs-audio");
  const video = new nd.Video("1", "SendOnly");
  video.parseSdpLine("a=extmap:1 urn:ietf:params:rtp-hdrext:sdes:mid");
  video.parseSdpLine("a=extmap:2 urn:ietf:params:rtp-hdrext:sdes:rtp-stream-id");
  video.addH264Codec(H264[0].type);
  if (H264.length === 1) {
    video.addSSRC(H264[0].ssrc, "obs", "obs", "obs-video");
  } else {
    const rids = H264.map((_, rid) => rid);
    for (const line of ["msid:obs obs-video", ...rids.map((rid) => `rid:${rid} send`), `simulcast:send ${rids.join(";")}`]) video.parseSdpLine(`a=${line}`);
  }
  return { audio: pc.addTrack(audio), video: pc.addTrack(video) };
}

/** OBS resends the credential wherever it is redirected to; `fetch` would drop it at another host. */
async function post(target, body, hops = 5) {
  const answer = await fetch(target, {
    method: "POST",
    redirect: "manual",
    headers: headers({ "Content-Type": "application/sdp" }),
    body,
    signal: AbortSignal.timeout(POST_MS),
  });
  const to = answer.headers.get("location");
  if ((answer.status === 307 || answer.status === 308) && to && hops > 0) return post(new URL(to, target).href, body, hops - 1);
  if (answer.status !== 201) throw new Error(`POST: ${answer.status} ${(await answer.text()).slice(0, 200)}`);
  if (!to) throw new Error("POST: no Location, OBS gives up");
  const session = to.startsWith("http") ? to : new URL(`/${to.replace(/^\//, "")}`, target).href;
  const text = await answer.text();
  const taken = /^a=simulcast.*$/m.exec(text)?.[0].split(";").length ?? 0;
  if (H264.length > 1 && taken !== H264.length) throw new Error(`POST: ${taken} of ${H264.length} layers were taken, OBS gives up`);
  return { session, answer: text.slice(Math.max(0, text.indexOf("v=0"))) };
}

/** An encoder's RTP, arriving on a port of ours, sent on with the payload type and source that were offered. */
async function feed(track, { type, ssrc, extension }, encoding, children) {
  const socket = dgram.createSocket("udp4");
  socket.bind(0, "127.0.0.1");
  await once(socket, "listening");
  let sent = 0;
  socket.on("message", (packet) => {
    const isRtp = packet.length > 12 && (packet[1] < 192 || packet[1] > 223);
    if (!isRtp || !track.isOpen()) return;
    packet[1] = (packet[1] & 0x80) | type;
    packet.writeUInt32BE(ssrc, 8);
    if (extension) packet[0] |= 0x10;
    if (track.sendMessageBinary(extension ? Buffer.concat([packet.subarray(0, 12), extension, packet.subarray(12)]) : packet)) sent++;
  });
  const child = spawn("ffmpeg", ["-v", "error", "-re", ...encoding, "-f", "rtp", `rtp://127.0.0.1:${socket.address().port}?pkt_size=1200`], {
    stdio: ["ignore", "ignore", "inherit"],
  });
  children.push(child);
  return () => {
    // Not asked politely: it would complain that its output was cut short.
    child.kill("SIGKILL");
    socket.close();
    return sent;
  };
}

const picture = (rid) =>
  `-f lavfi -i testsrc2=size=${640 >> rid}x${360 >> rid}:rate=30 -c:v libx264 -preset ultrafast -tune zerolatency -profile:v baseline -pix_fmt yuv420p -bf 0 -g 30 -b:v ${800 >> rid}k -bsf:v dump_extra=freq=keyframe`;
const TONE = "-f lavfi -i sine=frequency=440:sample_rate=48000 -c:a libopus -ac 2 -b:a 64k -frame_duration 20";

async function main() {
  const children = [];
  const pc = new nd.PeerConnection("obs", { iceServers: [] });
  try {
    const { audio, video } = tracks(pc);
    const offer = await new Promise((done) => {
      pc.onLocalDescription((sdp) => done(sdp));
      pc.setLocalDescription("offer");
    });
    const { session, answer } = await post(url, offer.replace(/^a=candidate:.*\r?\n/gm, "").replace(/^a=end-of-candidates\r?\n/gm, ""));
    let deleted;
    let counts;
    try {
      const open = new Promise((done, failed) => {
        pc.onStateChange((state) => {
          if (state === "connected") done();
          if (state === "failed" || state === "closed") failed(new Error(`the peer connection ${state}`));
        });
        setTimeout(() => failed(new Error("the peer connection did not come up")), CONNECT_MS);
      });
      pc.setRemoteDescription(answer, "answer");
      await open;
      const pictures = await Promise.all(H264.map((layer, rid) => feed(video, layer, picture(rid).split(" "), children)));
      const tone = await feed(audio, OPUS, TONE.split(" "), children);
      await sleep(Number(seconds) * 1000);
      const frames = pictures.map((end) => end()).reduce((all, one) => all + one);
      counts = { frames_video: frames, frames_audio: tone(), state: pc.state() };
    } finally {
      deleted = (await fetch(session, { method: "DELETE", headers: headers({}) })).status;
    }
    console.log(JSON.stringify({ ...counts, delete: deleted }));
  } finally {
    for (const child of children) child.kill("SIGKILL");
    pc.close();
    nd.cleanup();
  }
}

await main().catch((cause) => {
  console.error(`obs: ${cause.message}`);
  process.exitCode = 1;
});
// libdatachannel's threads would keep the process.
process.exit();
