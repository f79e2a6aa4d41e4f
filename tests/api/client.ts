/** Creates a stream with the generated types, and prints where to publish and play it. `test_generated_clients.py` runs this. */
import createClient from "openapi-fetch";
import type { paths } from "./schema.d.ts";

declare const process: { env: Record<string, string> };

const headers = { Authorization: `Bearer ${process.env.API_KEY}` };
const client = createClient<paths>({ baseUrl: process.env.API_URL, headers });
const { data, error } = await client.POST("/v1/streams", { body: { title: "TypeScript", metadata: { sdk: "ts" } } });
if (!data?.play_token) throw new Error(JSON.stringify(error));
console.log(data.stream.id, data.ingest.rtmp, `${data.playback.hls}?token=${data.play_token.token}`);
