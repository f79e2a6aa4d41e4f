/** The German texts, except those that load with their pages (see `bundled` in `language.ts`). */
export { common } from "./de/common";
export { directory } from "./de/directory";
export { studio } from "./de/studio";
