/** Texts for invitations and forgotten passwords. */
import { recovery as de } from "./de/recovery";
import { recovery as en } from "./en/recovery";
import { bundled } from "./language";

export const recoveryTexts = bundled({ en, de });
