/** Reads the body of a pushed response, whose format `proto/src/wire/hls_push.rs` defines. */

const VIEWER_VARIABLE = "{$v}";
const HEAD_BYTES_MAX = 16 * 1024;

/** The `_HLS_msn` and `_HLS_part` of a part. */
export interface Position {
  msn: number;
  part: number;
}

export const isBefore = (a: Position, b: Position): boolean => (a.msn - b.msn || a.part - b.part) < 0;

/** Bytes that are arriving. Times are `performance.now()`. */
export class Transfer {
  readonly data: Uint8Array<ArrayBuffer>;
  loaded = 0;
  startedAt?: number;
  endedAt?: number;
  /** How much had arrived, and when, before the latest read. */
  previous = { loaded: 0, at: 0 };

  constructor(size: number) {
    this.data = new Uint8Array(size);
  }
}

export interface Update {
  /** The position that follows its parts. */
  next: Position;
  /** The gzipped playlist. */
  playlist: Uint8Array<ArrayBuffer>;
  /** By file name. */
  parts: Map<string, Transfer>;
}

interface Head extends Position {
  playlist: number;
  parts: { name: string; size: number }[];
}

export class UpdateReader {
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;
  #chunk: Uint8Array = new Uint8Array();

  constructor(body: ReadableStream<Uint8Array>) {
    this.#reader = body.getReader();
  }

  /** Reads an update up to its parts, which the caller then fills in order. Returns `undefined` at the end of the body. */
  async next(): Promise<Update | undefined> {
    if (!(await this.#hasMore())) return undefined;
    const length = new DataView((await this.#read(Uint32Array.BYTES_PER_ELEMENT)).buffer).getUint32(0);
    if (length > HEAD_BYTES_MAX) throw new Error("the response has no updates");
    const { msn, part, playlist, parts }: Head = JSON.parse(new TextDecoder().decode(await this.#read(length)));
    return {
      next: { msn, part },
      playlist: await this.#read(playlist),
      parts: new Map(parts.map(({ name, size }) => [name, new Transfer(size)])),
    };
  }

  async fill(transfer: Transfer, onProgress?: () => void): Promise<void> {
    transfer.startedAt = performance.now();
    while (transfer.loaded < transfer.data.length) {
      transfer.previous = { loaded: transfer.loaded, at: performance.now() };
      onProgress?.();
      if (!(await this.#hasMore())) throw new Error("the response ends within an update");
      const taken = this.#chunk.subarray(0, transfer.data.length - transfer.loaded);
      this.#chunk = this.#chunk.subarray(taken.length);
      transfer.data.set(taken, transfer.loaded);
      transfer.loaded += taken.length;
    }
    transfer.endedAt = performance.now();
    onProgress?.();
  }

  async #read(size: number): Promise<Uint8Array<ArrayBuffer>> {
    const transfer = new Transfer(size);
    await this.fill(transfer);
    return transfer.data;
  }

  async #hasMore(): Promise<boolean> {
    while (this.#chunk.length === 0) {
      const { value } = await this.#reader.read();
      if (!value) return false;
      this.#chunk = value;
    }
    return true;
  }
}

/** The playlist as an ordinary request with this viewer value would get it. */
export async function playlistText({ playlist }: Update, viewer: string): Promise<string> {
  const inflated = new Response(playlist).body?.pipeThrough(new DecompressionStream("gzip"));
  return (await new Response(inflated).text()).replaceAll(VIEWER_VARIABLE, viewer);
}
