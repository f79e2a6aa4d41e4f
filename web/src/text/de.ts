/** The German texts, except those that load with their pages (`admin.ts`, `bar.ts`, `warnings.ts`). */
export { common } from "./de/common";
export { studio } from "./de/studio";
