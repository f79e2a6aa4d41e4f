import type { help as en } from "../en/help";

export const help: typeof en = { manual: "Handbuch" };
