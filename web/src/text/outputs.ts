/** The warnings of restreams by their code. The API's own texts are English. */
import type { HealthWarning } from "../api/schema";
import type { outputs as english } from "./en/outputs";
import { texts } from "./language";

const outputs = texts(import.meta.glob<typeof english>("./*/outputs.ts", { import: "outputs" }));

export const outputWarning = ({ code, message, remedy }: HealthWarning): string =>
  outputs.warnings[code] ?? `${message} ${remedy}`;
