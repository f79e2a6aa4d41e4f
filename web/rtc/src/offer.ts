/** Changes to the browser's offer that its API cannot make. */

const opusPayloadType = (sdp: string): string | undefined => /^a=rtpmap:(\d+) opus\//im.exec(sdp)?.[1];

/** Requests stereo Opus (RFC 7587, section 6.1). Chromium downmixes to mono unless its own offer has `stereo=1`. */
export function withStereo(sdp: string): string {
  const payloadType = opusPayloadType(sdp);
  if (payloadType === undefined) return sdp;
  const fmtp = new RegExp(`^a=fmtp:${payloadType} .*`, "m");
  return sdp.replace(fmtp, (line) => (/[ ;]stereo=/.test(line) ? line : `${line};stereo=1`));
}

/** Offers retransmission of audio (RFC 4585, section 4.2), which browsers support but do not offer. */
export function withAudioNack(sdp: string): string {
  const payloadType = opusPayloadType(sdp);
  const nack = `a=rtcp-fb:${payloadType} nack\r\n`;
  if (payloadType === undefined || sdp.includes(nack)) return sdp;
  return sdp.replace(/^a=rtpmap:\d+ opus\/.*\r\n/im, (line) => line + nack);
}
