import { queries } from "../../api/queries";

/** Reloads what the pages know of a stream. Its play tokens are included, because a rehearsal or a replay needs another kind. */
export async function changed(stream: string): Promise<void> {
  const keys = [
    ["streams"],
    ...["stream", "recordings", "preview-token", "play-token", "clips", "keys", "tokens", "outputs"].map((kind) => [
      kind,
      stream,
    ]),
  ];
  await Promise.all(keys.map((queryKey) => queries.invalidateQueries({ queryKey })));
}
