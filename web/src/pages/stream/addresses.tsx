/** A stream's playback addresses, for players other than ours. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../api/keystone";
import type { Stream } from "../../api/schema";
import { eventTexts } from "../../text/event";
import { Copy } from "../../ui/copy";
import { Refusal } from "../../ui/notice";

const PROTOCOLS = [
  ["hls", "HLS"],
  ["whep", "WHEP"],
  ["http_flv", "HTTP-FLV"],
] as const;

/** A private stream needs the `token` of a share link, so that revoking the link also ends these addresses. */
export function Addresses({ stream, token }: { stream: Stream; token?: string | undefined }): JSX.Element {
  const text = eventTexts.share;
  const [open, setOpen] = useState(false);
  const needsLink = stream.visibility === "private" && token === undefined;
  const { data, error } = useQuery({
    queryKey: ["playback", stream.id],
    queryFn: ({ signal }) => call("GET /v1/streams/{stream}/playback", { path: { stream: stream.id }, signal }),
    enabled: open,
  });
  return (
    <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>{text.addresses}</summary>
      <div class="stack">
        <p class="soft">{needsLink ? text.needLink : text.addressesMean}</p>
        <Refusal problem={error} />
        {data &&
          !needsLink &&
          PROTOCOLS.map(([field, name]) => (
            <Copy key={field} label={name} value={data[field] + (token ? `?token=${token}` : "")} mask={[token]} />
          ))}
      </div>
    </details>
  );
}
