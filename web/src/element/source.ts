/** Checks the attributes that say what to play. */
import type { PlayerElementError } from "../../rtc/src/element";

export interface Source {
  id: string;
  recording: string | undefined;
  /** An origin. */
  server: string;
}

const invalid = (message: string): PlayerElementError => ({ code: "invalid-attribute", message });

/** Absent attributes are empty. Without a stream there is nothing to play, which is not an error. */
export function sourceOf(stream: string, recording: string, server: string): Source | PlayerElementError | undefined {
  if (!stream) return undefined;
  if (!/^[\w-]{1,64}$/.test(stream)) return invalid("stream must be a stream id: 1 to 64 letters, digits, - or _");
  if (!/^([0-9a-f]{32})?$/.test(recording)) return invalid("recording must be a recording id: 32 hexadecimal digits");
  const origin = originOf(server);
  if (!origin) return invalid("server must be the origin of a Keystone installation, such as https://live.example.com");
  return { id: stream, recording: recording || undefined, server: origin };
}

function originOf(server: string): string | undefined {
  try {
    return /^https?:\/\/[^/?#@]+\/?$/i.test(server) ? new URL(server).origin : undefined;
  } catch {
    return undefined;
  }
}
