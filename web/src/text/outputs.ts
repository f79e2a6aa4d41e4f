/** The warnings of restreams by their code. The API's own texts are English. */
import type { HealthWarning } from "../api/schema";
import { outputWarnings as de } from "./de/outputs";
import { bundled } from "./language";

const texts = bundled<{ byCode: typeof de }>({ en: { byCode: {} }, de: { byCode: de } });

export const outputWarning = ({ code, message, remedy }: HealthWarning): string =>
  texts.byCode[code] ?? `${message} ${remedy}`;
