/** Reads the SEI of received video before it is decoded. A worker does that, so that a busy page does not delay the video. */

const WORKER_TIMEOUT_MS = 3_000;

interface Streams {
  readable: ReadableStream<RTCEncodedVideoFrame>;
  writable: WritableStream<RTCEncodedVideoFrame>;
}
type OnFrame = (rtpTimestamp: number, sei: Uint8Array[]) => void;
/** Returns a function that stops reporting. Chromium ignores this unless it is called in the task that created `receiver`. */
export type FrameReader = (receiver: RTCRtpReceiver, onFrame: OnFrame) => () => void;

/** Passes frames on unchanged. Its source text runs in the worker, so it must use nothing else of this module. */
function relay(streams: Streams, onFrame: OnFrame): Promise<void> {
  const transform = new TransformStream<RTCEncodedVideoFrame, RTCEncodedVideoFrame>({
    transform(frame, controller) {
      const bytes = new Uint8Array(frame.data);
      const sei: Uint8Array[] = [];
      let seiStart = 0;
      // Visits each start code, because OBS sends its captions after the slices. NAL unit type 6 is SEI.
      for (let index = bytes.indexOf(1); index >= 0; index = bytes.indexOf(1, index + 1)) {
        if (bytes[index - 1] !== 0 || bytes[index - 2] !== 0) continue;
        if (seiStart) sei.push(bytes.slice(seiStart, index - 2));
        const type = (bytes[index + 1] ?? 0) & 0x1f;
        seiStart = type === 6 ? index + 2 : 0;
      }
      if (seiStart) sei.push(bytes.slice(seiStart));
      onFrame(frame.timestamp ?? frame.getMetadata().rtpTimestamp, sei);
      controller.enqueue(frame);
    },
  });
  return streams.readable.pipeThrough(transform).pipeTo(streams.writable);
}

/** A worker's script cannot come from another origin, but from a blob. It reports ready after a trial frame, because a bundler may have broken `relay`. */
const WORKER_SOURCE = `const relay = ${relay};
onrtctransform = ({ transformer }) => relay(transformer, (...frame) => postMessage([transformer.options, ...frame])).catch(() => {});
const readable = new ReadableStream({ start: (frames) => frames.enqueue({ timestamp: 0, data: [0, 0, 1, 6, 0, 0, 1, 1] }) });
relay({ readable, writable: new WritableStream() }, () => postMessage([]));`;

/** Resolves once the worker runs. A receiver whose worker does not would never decode a frame. */
async function workerReader(): Promise<FrameReader> {
  const url = URL.createObjectURL(new Blob([WORKER_SOURCE], { type: "text/javascript" }));
  const worker = new Worker(url);
  await new Promise((resolve, reject) => {
    worker.onmessage = resolve;
    worker.onerror = reject;
    setTimeout(reject, WORKER_TIMEOUT_MS);
  }).finally(() => URL.revokeObjectURL(url));
  const listeners = new Map<number, OnFrame>();
  let nextId = 0;
  worker.onmessage = ({ data: [id, timestamp, sei] }) => listeners.get(id)?.(timestamp, sei);
  return (receiver, onFrame) => {
    const id = nextId++;
    listeners.set(id, onFrame);
    receiver.transform = new RTCRtpScriptTransform(worker, id);
    return () => listeners.delete(id);
  };
}

/** Chromium's older API needs no worker. */
function mainThreadReader(): FrameReader | undefined {
  const createStreams: (() => Streams) | undefined = Reflect.get(
    globalThis.RTCRtpReceiver?.prototype ?? {},
    "createEncodedStreams",
  );
  if (!createStreams) return undefined;
  return (receiver, onFrame) => {
    let stopped = false;
    // The streams fail when the connection closes.
    relay(createStreams.call(receiver), (...frame) => stopped || onFrame(...frame)).catch(() => undefined);
    return () => {
      stopped = true;
    };
  };
}

let shared: Promise<FrameReader | undefined> | undefined;

/** `undefined` if the browser or the page's content security policy allows neither method. */
export function frameReader(): Promise<FrameReader | undefined> {
  shared ??=
    "RTCRtpScriptTransform" in globalThis
      ? workerReader().catch(mainThreadReader)
      : Promise.resolve(mainThreadReader());
  return shared;
}
